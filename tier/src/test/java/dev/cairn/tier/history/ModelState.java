package dev.cairn.tier.history;

import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.TierState;
import dev.cairn.transaction.state.Lock;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// The state files of one tier, in memory.
final class ModelState implements TierState {
    private record File(long ino, long createdSeconds, List<String> lines) {}

    private final ModelVolume volume;
    private final Turns turns;
    private final Map<String, File> files = new TreeMap<>();
    /// By inode, the job that holds the lock.
    private final Map<Long, Turns.Task> holders = new TreeMap<>();

    ModelState(ModelVolume volume, Turns turns) {
        this.volume = volume;
        this.turns = turns;
        create(TierDirectory.POLICY);
    }

    boolean has(long ino) {
        return files.values().stream().anyMatch(file -> file.ino == ino);
    }

    int lineCount(String name) {
        return files.get(name).lines.size();
    }

    /// As when an agent ends. If its machine is only taken for dead, it loses its batches and goes on.
    void unlock(Object agent, boolean onlyBatches) {
        files.forEach((name, file) -> {
            if (holders.containsKey(file.ino) && holders.get(file.ino).owner.equals(agent) && (!onlyBatches || name.contains("/"))) {
                holders.remove(file.ino);
            }
        });
    }

    private File file(String name) throws NoSuchFileException {
        if (!exists(name)) {
            throw new NoSuchFileException(name);
        }
        return files.get(name);
    }

    @Override
    public boolean exists(String name) {
        return files.containsKey(name);
    }

    @Override
    public List<String> list(String directory) {
        return files.keySet().stream().filter(name -> name.startsWith(directory + "/")).map(name -> name.split("/")[1]).toList();
    }

    @Override
    public void create(String name) {
        files.computeIfAbsent(name, _ -> new File(++volume.lastNumber, volume.nowSeconds(), new ArrayList<>()));
    }

    @Override
    public long createdSeconds(String name) throws IOException {
        return file(name).createdSeconds;
    }

    @Override
    public List<String> lines(String name) throws IOException {
        return List.copyOf(file(name).lines);
    }

    @Override
    public void append(String name, List<String> lines) throws IOException {
        file(name).lines.addAll(lines);
    }

    @Override
    public void replace(String name, String line) {
        create(name);
        files.get(name).lines.clear();
        files.get(name).lines.add(line);
    }

    @Override
    public void rename(String from, String to) throws IOException {
        files.put(to, file(from));
        files.remove(from);
    }

    @Override
    public void delete(String name) {
        files.remove(name);
    }

    @Override
    public Lock lock(String name, boolean wait) throws IOException {
        long ino = file(name).ino;
        if (holders.containsKey(ino)) {
            if (!wait) {
                return null;
            }
            turns.await(() -> !holders.containsKey(ino));
        }
        var holder = turns.current;
        holders.put(ino, holder);
        return new Lock(ino, () -> holders.remove(ino, holder));
    }
}

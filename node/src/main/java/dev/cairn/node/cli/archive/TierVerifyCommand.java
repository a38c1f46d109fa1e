package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.Rate;
import dev.cairn.proto.VerifyPass;
import dev.cairn.text.Bytes;
import dev.cairn.text.Printable;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.Volume;
import dev.cairn.tier.copy.Copier;
import dev.cairn.tier.store.Stores;
import dev.cairn.tier.verify.Verifier;
import java.io.IOException;
import java.time.Instant;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "verify",
        description = {"Checks the copies in a tier, and replaces bad ones.", "",
            "Looks for every object that a file, a deleted file or a snapshot needs. Reads a share of them and compares them with their "
                + "sums, those first that were read longest ago. It says beforehand how much it will transfer. If it is interrupted, "
                + "run it again: it resumes. At the end it compares the catalogue with the volume, and mends it.", "",
            "A bad copy is made anew from the volume, or through the agent of another tier. Exits with 1 when a bad copy or catalogue "
                + "is left, the store refuses to show one, or --read or --thaw meet cold copies. "
                + "'cairn audit FILE' shows the results for a file."})
final class TierVerifyCommand extends TierCommand.OfOneTier {
    @Option(names = "--read", paramLabel = "PERCENT", description = "The share of the bytes to read, from 0%% to 100%%. "
            + "Default: verify.read of the policy.")
    String read;

    @Option(names = "--rate", paramLabel = "SIZE", description = "Transfer at most this much per second. "
            + "Default: verify.rate of the policy.")
    Rate rate;

    @Option(names = "--thaw", description = "Have the cold objects of the share thawed, which costs money. Run it again when they are.")
    boolean thaw;

    @Option(names = {"-n", "--dry-run"}, description = "Only say what it would transfer.")
    boolean dryRun;

    @Option(names = "--restart", description = "Start from the beginning instead of resuming.")
    boolean restart;

    @Option(names = "--json", description = "Print the result as JSON, and the rest on standard error.")
    boolean json;

    @Override
    public void run() throws IOException {
        if (read != null && !read.matches("(100|[0-9]{1,2})%?")) {
            throw usage("--read: '" + read + "' is no share: want 0% to 100%");
        }
        if (Rate.NONE.equals(rate)) {
            throw usage("--rate: a verification always has a limit; give one, as in 50M");
        }
        var tier = tier();
        var policy = tier.policy();
        int percent = read == null ? policy.verify().readPercent() : Integer.parseInt(read.replace("%", ""));
        long bytesPerSecond = rate == null ? policy.verify().bytesPerSecond() : rate.bytesPerSecond();
        try (var store = Stores.open(policy.bucket())) {
            var context = tier.open(store);
            try (var _ = context.volume()) {
                var verifier = new Verifier(context);
                progress().now("waiting for another verification");
                try (var _ = dryRun ? null : verifier.lock(true)) {
                    var pass = begin(verifier, percent, bytesPerSecond);
                    if (!dryRun) {
                        pass = finish(verifier, pass, bytesPerSecond);
                        replace(context, policy, pass);
                    }
                    if (json) {
                        json(pass);
                    }
                }
            }
        }
    }

    private VerifyPass begin(Verifier verifier, int percent, long bytesPerSecond) throws IOException {
        var pass = verifier.current();
        if (!restart && Verifier.isUnderWay(pass) && (read == null || percent == pass.getReadPercent())) {
            say("resuming   the verification of %s, after %d files and %s", Instant.ofEpochSecond(pass.getStartedSec()),
                    pass.getCheckedFiles(), Bytes.human(pass.getReadBytes()));
        } else {
            progress().now("counting the copies");
            pass = verifier.plan(percent);
        }
        say("plan       look for the copies of %d files with %s, and read %s (%d%%) at %s/s at most", pass.getFiles(),
                Bytes.human(pass.getStoredBytes()), Bytes.human(pass.getPlannedBytes()), pass.getReadPercent(),
                Bytes.human(bytesPerSecond));
        if (pass.getReadPercent() % 100 != 0) {
            say("           the last file is read to its end, which adds up to %s", Bytes.human(pass.getLargestBytes()));
        }
        say("           then read the catalogue, %s, and compare it with the volume; last check the newest restore point's own copies",
                Bytes.human(pass.getCatalogueBytes()));
        return pass;
    }

    private VerifyPass finish(Verifier verifier, VerifyPass begun, long bytesPerSecond) throws IOException {
        var settings = new Verifier.Settings(bytesPerSecond, thaw, Verifier::sleep, (path, why) -> say("found      %s: %s", path, why));
        var pass = begun;
        verifier.save(pass);
        while (pass.getFinishedSec() == 0) {
            progress().now("%d of %d files, %s read".formatted(pass.getCheckedFiles(), pass.getFiles(), Bytes.human(pass.getReadBytes())));
            pass = verifier.step(pass, settings);
        }
        say("checked    %d files; read %d of them, %s; %d bad", pass.getCheckedFiles(), pass.getReadFiles(),
                Bytes.human(pass.getReadBytes()), pass.getDamagedFiles());
        if (pass.getColdFiles() > 0) {
            say("cold       %d files were not read: %s", pass.getColdFiles(),
                    thaw ? "they are thawing; run this command again in some hours" : "--thaw has them thawed");
        }
        failIf((pass.getColdFiles() > 0 && (thaw || read != null)) || (pass.getCatalogueCold() && thaw));
        if (pass.getRefusedFiles() > 0) {
            say("refused    the store does not show the copies of %d files: check its permissions", pass.getRefusedFiles());
        }
        if (Verifier.catalogueProblem(pass) != null) {
            say("damaged    %s", Verifier.catalogueProblem(pass));
            failIf(true);
        } else if (pass.getCatalogueCold()) {
            say("catalogue  is cold, and was not read: %s", thaw ? "it is thawing" : "--thaw has it thawed");
        } else if (pass.getCatalogueDamagedObjects() + pass.getCatalogueWrongInodes() > 0) {
            say("catalogue  is mended: it had %d bad objects, and %d files and directories were missing or outdated",
                    pass.getCatalogueDamagedObjects(), pass.getCatalogueWrongInodes());
        } else {
            say("catalogue  matches the volume");
        }
        return pass;
    }

    private void replace(TierContext context, Policy policy, VerifyPass pass) throws IOException {
        progress().now("replacing bad copies");
        new Copier(context).replaceDamaged(policy.copy());
        if (context.status().copiedFiles.get() > 0) {
            say("replaced   the copies of %d files, %s", context.status().copiedFiles.get(),
                    Bytes.human(context.status().copiedBytes.get()));
        }
        context.volume().having(context.tier().damaged(), ino -> {
            var file = context.volume().file(ino);
            if (file != null && file.links() > 0 && context.tier().damage(file) != null) {
                var suppliers = file.suppliers(context.volume().extents(ino, 0, file.size(), false).stream()
                        .filter(Volume.Extent::offline).mapToLong(Volume.Extent::version).max().orElse(0));
                say("damaged    %s: %s", context.volume().path(ino), !file.hasOffline() ? "an agent will copy it again"
                        : suppliers.isEmpty() ? "it is offline and has no other copy; put its object back, and verify again"
                        : "it is replaced once an agent of tier " + String.join(" or ", suppliers) + " has brought it back");
                failIf(true);
            }
            return true;
        });
        if (pass.getUnnotedFiles() > 0) {
            say("damaged    %d deleted files and files of snapshots: put their objects back, and verify again", pass.getUnnotedFiles());
        }
        failIf(pass.getUnnotedFiles() + pass.getRefusedFiles() > 0);
    }

    @SuppressWarnings("AnnotateFormatMethod") // The annotation is not among the dependencies.
    private void say(String format, Object... args) {
        progress().now("");
        if (json) {
            environment().err().println(Printable.of(format.formatted(args)));
        } else {
            print(format, args);
            environment().out().flush();
        }
    }
}

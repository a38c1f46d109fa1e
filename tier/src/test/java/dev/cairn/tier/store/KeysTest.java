package dev.cairn.tier.store;

import static dev.cairn.tier.store.StoreFixture.calls;
import static dev.cairn.tier.store.StoreFixture.failure;
import static dev.cairn.tier.store.StoreFixture.files;
import static dev.cairn.tier.store.StoreFixture.noise;
import static dev.cairn.tier.store.StoreFixture.put;
import static dev.cairn.tier.store.StoreFixture.read;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KeysTest {
    private static final String OLD = "packs/1.1";
    private static final String NEW = "packs/2.1";

    @TempDir
    Path dir;
    private Path root;
    private Path keyrings;
    /// What the tier's policy says.
    private Bucket policy;

    @BeforeEach
    void begin() throws IOException {
        root = dir.resolve("store");
        keyrings = root.resolve("cairn-keys");
        policy = Stores.prepare(Bucket.directory(root).withKey(key("first")));
        put(Stores.open(policy), OLD, noise(100));
    }

    private String key(String name) throws IOException {
        return KeyFile.create(dir.resolve(name)).path().toString();
    }

    private void change(String key) throws IOException {
        assertThat(Stores.changeKey(policy, Path.of(key), () -> policy = policy.withKey(key))).isEmpty();
    }

    private void refuses(Bucket bucket, String why) throws IOException {
        var before = files(root);
        for (var call : calls(Stores.open(bucket), OLD)) {
            assertThat(failure(call)).hasMessageContaining(why).hasMessageNotContaining("\n")
                    .extracting(StoreException::kind).isEqualTo(Kind.DENIED);
        }
        assertThatThrownBy(() -> Stores.prepare(bucket)).hasMessageContaining(why);
        assertThat(files(root)).isEqualTo(before);
    }

    @Test
    void without_the_right_key_nothing_is_stored_confirmed_or_taken_for_lost() throws IOException {
        refuses(policy.withKey(key("another")), "another has key");
        refuses(policy.withKey(""), "name its file with --key");
        refuses(policy.withKey(dir + "/absent"), "is missing on this machine");
        var file = Path.of(policy.key());
        Files.setAttribute(file, "unix:mode", 0644);
        refuses(policy, "every user can read");
        Files.setAttribute(file, "unix:mode", 0600);
        Files.writeString(file, Files.readString(file).substring(0, 150));
        refuses(policy, "is no key file");
    }

    @Test
    void a_key_is_never_overwritten_and_never_lies_in_its_store() throws IOException {
        var before = Files.readString(Path.of(policy.key()));
        assertThatThrownBy(() -> key("first")).hasMessageContaining("exists");
        assertThat(Path.of(policy.key())).hasContent(before);
        assertThatThrownBy(() -> change(key("store/key"))).hasMessageContaining("inside the store");
    }

    @Test
    void a_bucket_in_the_clear_takes_no_key() throws IOException {
        var clear = Stores.prepare(Bucket.directory(dir.resolve("clear")));
        put(Stores.open(clear), "volumes/1", noise(1));
        assertThatThrownBy(() -> Stores.prepare(clear.withKey(policy.key()))).hasMessageContaining("leave out --key");
        assertThat(failure(() -> Stores.open(clear.withKey(policy.key())).size(OLD))).hasMessageContaining("has no keyring");
    }

    @Test
    void after_a_change_the_new_key_alone_opens_everything_and_running_agents_follow() throws IOException {
        var agent = Stores.open(policy, () -> policy);
        var old = policy;
        byte[] stored = Files.readAllBytes(root.resolve(OLD));
        assertThat(agent.size(OLD)).isEqualTo(100);
        change(key("second"));
        put(Stores.open(policy), NEW, noise(200));

        assertThat(root.resolve(OLD)).hasBinaryContent(stored);
        assertThat(read(Stores.open(policy), OLD, 0, 100)).isEqualTo(noise(100));
        assertThat(read(agent, NEW, 0, 200)).isEqualTo(noise(200));
        refuses(old, "first has key");
    }

    @Test
    void an_interrupted_change_leaves_the_policys_key_working_and_can_be_finished() throws IOException {
        var old = policy;
        var second = key("second");
        assertThatThrownBy(() -> Stores.changeKey(policy, Path.of(second), () -> {
            throw new IOException("killed before the policy has changed");
        })).hasMessageStartingWith("killed");
        Files.delete(files(keyrings).getLast());
        put(Stores.open(old), "packs/1.2", noise(150));
        put(Stores.open(old.withKey(second)), NEW, noise(200));
        assertThat(failure(() -> read(Stores.open(old), NEW, 0, 1))).as("the old key opens nothing new, which is no damage")
                .hasMessageContaining("older key").matches(StoreException::mayWorkLater);
        assertThatThrownBy(() -> change(key("third"))).as("it would lose the second data key").hasMessageContaining("older key");

        change(second);
        Files.delete(Path.of(old.key()));
        change(second);
        assertThat(files(keyrings)).hasSize(2);
        assertThat(read(Stores.open(policy), "packs/1.2", 0, 150)).isEqualTo(noise(150));
        assertThat(read(Stores.open(policy), NEW, 0, 200)).isEqualTo(noise(200));
    }

    @Test
    void one_copy_of_the_keyring_is_enough_and_agents_mend_it() throws IOException {
        var copies = files(keyrings);
        byte[] sound = Files.readAllBytes(copies.getFirst());
        Files.write(copies.getFirst(), noise(sound.length));
        assertThat(read(Stores.open(policy), OLD, 0, 100)).isEqualTo(noise(100));
        assertThat(copies.getFirst()).as("a command only reads").hasBinaryContent(noise(sound.length));

        var settings = new Settings(policy, () -> policy);
        var agent = Stores.layered(new DirectoryStore(root, policy.id(), new Waits()), settings, true);
        assertThat(agent.size(OLD)).isEqualTo(100);
        assertThat(copies.getFirst()).hasBinaryContent(sound);

        for (var copy : copies) {
            Files.delete(copy);
        }
        assertThat(failure(() -> Stores.open(policy).size(OLD))).hasMessageContaining("has no keyring");
        settings.expire();
        assertThat(agent.size(OLD)).isEqualTo(100);
        assertThat(copies).allSatisfy(copy -> assertThat(copy).hasBinaryContent(sound));

        Files.delete(Path.of(policy.key()));
        settings.expire();
        assertThat(failure(() -> agent.size(OLD))).as("a running agent notices a lost key").hasMessageContaining("is missing");
    }

    @Test
    void a_key_is_read_as_editors_and_mail_leave_it() throws IOException {
        var file = Path.of(policy.key());
        var id = KeyFile.read(file).id();
        var text = Files.readString(file);
        for (var form : List.of(text, "# tier {cold}\n" + text, "Our key:\n" + text, text.replaceAll(".{30}", "$0\r\n "))) {
            for (var charset : List.of(StandardCharsets.UTF_8, StandardCharsets.UTF_16, StandardCharsets.UTF_16LE)) {
                assertThat(KeyFile.read(Files.writeString(file, form, charset)).id()).isEqualTo(id);
            }
        }
    }
}

package dev.cairn.it;

import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideOutsideOfPackage;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.lang.syntax.ArchRuleDefinition;
import com.tngtech.archunit.library.Architectures;
import com.tngtech.archunit.library.dependencies.SlicesRuleDefinition;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/// Dependencies point one way, as section 2 of docs/architecture.md draws them.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class ModuleMapTest {
    /// Not static, because later tests need the memory. The generated classes are four fifths of all, and count only as targets.
    private final JavaClasses classes = new ClassFileImporter().withImportOption(new ImportOption.DoNotIncludeTests())
            .withImportOption(location -> !location.contains("/dev/cairn/proto/")).importPackages("dev.cairn");

    @Test
    void modules_know_only_those_below_them() {
        Architectures.layeredArchitecture().consideringOnlyDependenciesInLayers()
                .optionalLayer("proto").definedBy("dev.cairn.proto..")
                .layer("linux").definedBy("dev.cairn.linux..")
                .layer("block").definedBy("dev.cairn.block..")
                .layer("link").definedBy("dev.cairn.link..")
                .layer("allocator").definedBy("dev.cairn.allocator..")
                .layer("replication").definedBy("dev.cairn.replication..")
                .layer("transaction").definedBy("dev.cairn.transaction..")
                .layer("filesystem").definedBy("dev.cairn.filesystem..")
                .layer("fuse").definedBy("dev.cairn.fuse..")
                .layer("quorum").definedBy("dev.cairn.quorum..")
                .layer("text").definedBy("dev.cairn.text..")
                .layer("tier").definedBy("dev.cairn.tier..")
                .layer("trees").definedBy("dev.cairn.trees..")
                .layer("gateway").definedBy("dev.cairn.gateway..")
                .layer("maintenance").definedBy("dev.cairn.maintenance..")
                .layer("node").definedBy("dev.cairn.node..")
                .whereLayer("node").mayNotBeAccessedByAnyLayer()
                .whereLayer("linux").mayNotAccessAnyLayer()
                .whereLayer("block").mayOnlyAccessLayers("proto", "linux")
                .whereLayer("link").mayOnlyAccessLayers("proto", "block")
                .whereLayer("allocator").mayOnlyAccessLayers("proto", "block")
                .whereLayer("replication").mayOnlyAccessLayers("proto", "block", "allocator")
                .whereLayer("transaction").mayOnlyAccessLayers("proto", "block", "allocator", "replication")
                .whereLayer("filesystem").mayOnlyAccessLayers("proto", "block", "allocator", "replication", "transaction")
                .whereLayer("fuse").mayOnlyAccessLayers("proto", "linux", "block", "allocator", "replication", "transaction", "filesystem")
                .whereLayer("text").mayOnlyAccessLayers("proto", "linux", "block")
                .whereLayer("tier").mayOnlyAccessLayers("proto", "linux", "block", "transaction", "filesystem", "fuse", "text")
                .whereLayer("trees").mayOnlyAccessLayers("proto", "linux", "transaction", "filesystem", "fuse", "text", "tier")
                .whereLayer("trees").mayOnlyBeAccessedByLayers("node")
                .whereLayer("gateway").mayOnlyAccessLayers("proto", "linux", "filesystem", "text")
                .whereLayer("gateway").mayOnlyBeAccessedByLayers("node")
                .whereLayer("quorum").mayOnlyAccessLayers("proto", "block", "link", "allocator", "replication", "transaction")
                .check(classes);
    }

    @Test
    void the_rules_of_gateways_have_no_clock_thread_or_io() {
        ArchRuleDefinition.noClasses().that().resideInAPackage("dev.cairn.gateway").should().dependOnClassesThat()
                .haveNameMatching("dev\\.cairn\\.(gateway\\.host|linux|util)\\..*|java\\.(lang\\.(System|Thread|Process.*)|nio\\.file\\.Files"
                        + "|time\\.(Instant|Clock)|net\\..*Socket.*)").check(classes);
    }

    @Test
    void general_tools_know_only_the_kernel() {
        ArchRuleDefinition.classes().that().resideInAPackage("dev.cairn.util").should().onlyDependOnClassesThat(
                resideOutsideOfPackage("dev.cairn..").or(resideInAnyPackage("dev.cairn.util", "dev.cairn.linux", "dev.cairn.proto")))
                .check(classes);
    }

    @Test
    void packages_of_the_quorum_know_only_those_below_them() {
        Architectures.layeredArchitecture().consideringOnlyDependenciesInLayers()
                .layer("journal").definedBy("dev.cairn.quorum.journal")
                .layer("shared").definedBy("dev.cairn.quorum")
                .layer("state").definedBy("dev.cairn.quorum.state")
                .layer("server").definedBy("dev.cairn.quorum.server..")
                .layer("access").definedBy("dev.cairn.quorum.access")
                .layer("slots").definedBy("dev.cairn.quorum.slots")
                .whereLayer("journal").mayNotAccessAnyLayer()
                .whereLayer("shared").mayOnlyAccessLayers("journal")
                .whereLayer("state").mayNotAccessAnyLayer()
                .whereLayer("server").mayOnlyAccessLayers("journal", "shared", "state")
                .whereLayer("access").mayOnlyAccessLayers("journal", "shared", "state", "server")
                .check(classes);
    }

    @Test
    void packages_of_the_bridge_know_only_those_behind_them() {
        Architectures.layeredArchitecture().consideringOnlyDependenciesInLayers()
                .layer("wire").definedBy("dev.cairn.fuse.wire")
                .layer("transport").definedBy("dev.cairn.fuse.transport")
                .layer("cache").definedBy("dev.cairn.fuse.cache")
                .layer("calls").definedBy("dev.cairn.fuse.calls")
                .layer("admin").definedBy("dev.cairn.fuse.admin")
                .layer("mount").definedBy("dev.cairn.fuse.mount")
                .whereLayer("wire").mayNotAccessAnyLayer()
                .whereLayer("transport").mayOnlyAccessLayers("wire")
                .whereLayer("cache").mayOnlyAccessLayers("wire", "transport")
                .whereLayer("calls").mayOnlyAccessLayers("wire", "transport", "cache")
                .whereLayer("admin").mayOnlyAccessLayers("wire", "transport", "cache", "calls")
                .check(classes);
    }

    @Test
    void packages_of_the_node_know_only_those_below_them() {
        var layers = List.of("config", "cli secret status stopped", "cli.files cluster host member", "crash layout", "volume",
                "admin notify systemd", "cli.archive gateway", "heartbeat", "restart", "cli.nodes");
        var layerNrs = new HashMap<>(Map.of("dev.cairn.node", layers.size()));
        layers.forEach(layer -> Stream.of(layer.split(" ")).forEach(name -> layerNrs.put("dev.cairn.node." + name, layers.indexOf(layer))));

        for (var from : classes.that(resideInAnyPackage("dev.cairn.node.."))) {
            assertThat(layerNrs).containsKey(from.getPackageName());
            assertThat(from.getDirectDependenciesFromSelf()).filteredOn(use -> {
                var to = use.getTargetClass().getPackageName();
                return !to.equals(from.getPackageName()) && layerNrs.getOrDefault(to, -1) >= layerNrs.get(from.getPackageName());
            }).isEmpty();
        }
    }

    @Test
    void the_three_groups_of_commands_are_independent_and_only_the_wiring_knows_them() {
        SlicesRuleDefinition.slices().matching("dev.cairn.node.cli.(*)").should().notDependOnEachOther().check(classes);
        ArchRuleDefinition.noClasses().that().resideOutsideOfPackage("dev.cairn.node.cli.*").and().doNotHaveSimpleName("Commands")
                .should().dependOnClassesThat().resideInAPackage("dev.cairn.node.cli.*").check(classes);
    }

    @Test
    void packages_of_transactions_know_only_those_below_them() {
        Architectures.layeredArchitecture().consideringOnlyDependenciesInLayers()
                .layer("items").definedBy("dev.cairn.transaction.items")
                .layer("run").definedBy("dev.cairn.transaction.run")
                .layer("table").definedBy("dev.cairn.transaction.table")
                .layer("shared").definedBy("dev.cairn.transaction")
                .layer("state").definedBy("dev.cairn.transaction.state")
                .layer("mount").definedBy("dev.cairn.transaction.mount")
                .layer("client").definedBy("dev.cairn.transaction.client")
                .whereLayer("items").mayNotAccessAnyLayer()
                .whereLayer("run").mayOnlyAccessLayers("items")
                .whereLayer("table").mayOnlyAccessLayers("items", "run")
                .whereLayer("shared").mayOnlyAccessLayers("items", "run")
                .whereLayer("state").mayOnlyAccessLayers("items", "run", "table", "shared")
                .whereLayer("client").mayNotBeAccessedByAnyLayer()
                .check(classes);
        ArchRuleDefinition.classes().that().resideInAPackage("dev.cairn.transaction.state").should().onlyHaveDependentClassesThat()
                .resideInAnyPackage("dev.cairn.transaction.state", "dev.cairn.transaction.mount").check(classes);
    }

    @Test
    void packages_of_the_file_system_know_only_those_below_them() {
        Architectures.layeredArchitecture().consideringOnlyDependenciesInLayers()
                .layer("values").definedBy("dev.cairn.filesystem.values")
                .layer("items").definedBy("dev.cairn.filesystem")
                .layer("names").definedBy("dev.cairn.filesystem.names")
                .layer("data").definedBy("dev.cairn.filesystem.data")
                .layer("feed").definedBy("dev.cairn.filesystem.feed")
                .layer("repair").definedBy("dev.cairn.filesystem.repair")
                .layer("client").definedBy("dev.cairn.filesystem.client")
                .whereLayer("client").mayNotBeAccessedByAnyLayer()
                .whereLayer("repair").mayOnlyAccessLayers("values", "items")
                .whereLayer("values").mayNotAccessAnyLayer()
                .whereLayer("items").mayOnlyAccessLayers("values")
                .whereLayer("names").mayOnlyAccessLayers("values", "items")
                .whereLayer("data").mayOnlyAccessLayers("values", "items", "names")
                .check(classes);
    }

    @Test
    void scrub_and_compaction_use_the_volume_without_the_bridge() {
        ArchRuleDefinition.noClasses().that().resideInAnyPackage("dev.cairn.maintenance.scrub", "dev.cairn.maintenance.compaction")
                .should().dependOnClassesThat().resideInAPackage("dev.cairn.fuse..").check(classes);
    }

    /// These are public for the packages of their module. They store items without keeping the others in step.
    @Test
    void other_modules_change_files_only_by_whole_calls() {
        ArchRuleDefinition.noClasses().that().resideOutsideOfPackage("dev.cairn.filesystem..").should().dependOnClassesThat()
                .haveNameMatching("dev\\.cairn\\.filesystem\\.(Inodes|Extents|Checksums|Entry|Tags|Usage)(\\$.*)?").check(classes);
    }

    @Test
    void the_flags_of_a_device_are_read_as_named_states_and_changed_by_one_class() {
        var flags = "Out|LostInVersion|Removing|Replaced|Evicted|Forced|Abandoned|Verified|VerifyAll|VerifyAgain|Unscrubbed";
        assertThat(usersOfDevice("get(" + flags + ")")).containsOnly("Availability", "Removal", "VerificationState", "DeviceTransitions");
        assertThat(usersOfDevice("(set|clear)(" + flags + "|SinceVersion|VerifyVersion|Verifier|Outdated)"))
                .containsOnly("DeviceTransitions");
    }

    private List<String> usersOfDevice(String methods) {
        return classes.stream().flatMap(one -> one.getAccessesFromSelf().stream())
                .filter(access -> access.getTargetOwner().getName().startsWith("dev.cairn.proto.VolumeDevice"))
                .filter(access -> access.getName().matches(methods)).map(access -> access.getOriginOwner().getSimpleName()).toList();
    }

    @Test
    void no_packages_form_a_cycle() {
        SlicesRuleDefinition.slices().matching("dev.cairn.(**)").should().beFreeOfCycles().check(classes);
    }

    @Test
    void configuration_opens_no_volumes() {
        ArchRuleDefinition.noClasses().that().resideInAPackage("dev.cairn.node.config").should().dependOnClassesThat()
                .haveNameMatching("dev\\.cairn\\.(node\\.(?!config\\.).*|block\\.(VolumeDevices|LocalDevice|Disk))").check(classes);
    }
}

package dev.cairn.gateway;

import static dev.cairn.gateway.GatewayProtocol.NFS;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.GatewaySettings;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class ServerConfigsTest {
    private static final String EXPORT = """
            EXPORT_DEFAULTS { SecType = sys; }
            EXPORT {
                Export_Id = 1;
                Path = /archive/shared;
                CLIENT { Clients = 192.0.2.0/24; Access_Type = RW; }
            }
            """;

    private static List<Integer> lines(List<ConfigSlip> slips) {
        return slips.stream().map(ConfigSlip::line).toList();
    }

    @Test
    void every_share_has_the_module_that_makes_share_modes_hold_between_machines() {
        var config = new SambaConfig("[a]\r\n  VFS Objects = fruit \\\r\n recycle\r\n[b]\nvfs objects =\n[c]\nvfs object = fileid x\n");
        assertThat(config.render()).startsWith("[global]").endsWith("[global]\nclustering = yes\nfileid:algorithm = fsid\n").contains(
                "\nvfs objects = fileid\n[a]", "fruit \\\n recycle fileid\n", "[b]\nvfs objects = fileid\n", "vfs object = fileid x\n");
    }

    @Test
    void a_comment_of_samba_ends_with_its_line() {
        var text = "[payroll]\n# Formerly on D:\\Payroll\\\nvalid users = alice\n";
        assertThat(new SambaConfig(text).render()).contains(text);
        assertThat(new SambaConfig(text).slips()).isEmpty();
    }

    @Test
    void a_line_that_samba_would_drop_is_named() {
        assertThat(lines(new SambaConfig("""
                [a]
                valid users alice
                comment = D:\\Payroll\\
                valid users = alice
                hosts allow = 192.0.2.1, \\
                    192.0.2.2
                [b] read only = yes
                [c
                Bind Interfaces Only = Yes
                ; bind interfaces only = yes
                valid users = alice  # bob has left
                write list = alice, \\
                read only = yes
                """).slips())).containsExactlyInAnyOrder(2, 3, 7, 8, 9, 11, 12);
        assertThat(lines(new SambaConfig("[a]\nread only = yes\n[b]\nread only = yes\n[A]\nwritable = yes\n").warnings()))
                .containsExactly(2);
        assertThat(new SambaConfig("include = /a.conf\ninclude = /%U.conf\ninclude = registry\n").includes())
                .containsExactly(new ServerConfig.NamedPath(1, Path.of("/a.conf")));
    }

    @Test
    void a_restriction_of_samba_that_matches_nobody_is_named() throws IOException {
        var config = new SambaConfig("""
                hosts allow = 10.0.0.0/8, 10.1.0.0/255.255.0.0 192.0.2. 192.0.2.* 127.0.0.1 ::1 fe80::/10 .example.org EXCEPT host1
                hosts deny = 10.78.0.0/33
                deny hosts = 10.78.0.*/24 10.78.0.256
                invalid users = Cairn-S3 @cairn-s3 %U
                read list = bbo, @"Domain Users"
                """);
        assertThat(lines(config.slips())).containsExactly(2, 3, 3);
        assertThat(lines(config.unknownNames(new GatewaySite(1, GatewayOmission.NONE).hosts.getFirst()))).containsExactly(5, 5);
    }

    @Test
    void only_the_clients_of_a_changed_or_removed_share_have_to_connect_again() {
        var before = new SambaConfig("[a]\npath = /a\n[b]\npath = /b\n[c]\npath = /c\n");
        var after = new SambaConfig("log level = 2\n[a]\n# The same.\nPath=/a\n[b]\npath = /b\nvalid users = x\n[d]\npath = /d\n");
        assertThat(before.sharesChangedBy(after)).containsExactly("b", "c");
        assertThat(new SambaConfig("[a]\nread only = no\n[b]\ncopy = a\n")
                .sharesChangedBy(new SambaConfig("[a]\nwritable = no\n[b]\ncopy = a\n")))
                .containsExactly("a", "b");
        assertThat(before.needsRestartFor(after)).isFalse();
        assertThat(before.needsRestartFor(new SambaConfig("hosts deny = all\n"))).isTrue();
    }

    @Test
    void every_export_looks_the_same_on_all_machines_and_keeps_the_operators_choices() {
        var config = new GaneshaConfig("""
                # NFSv4 { Lease_Lifetime = 9; } is the operator's old block.
                nfsv4 { Grace_Period = 45; RecoveryRoot = /var/lib/nfs; }
                EXPORT { Export_Id = 1; Path = "/archive/#1"; FSAL { Name = VFS; } } # It's the first.
                EXPORT { Export_Id = 2; Filesystem_Id = 7.7; FSAL { name = "vfs"; fsid_type = Dev; } }
                """);
        var text = config.render(Path.of("/archive/records"));
        assertThat(text).hasLineCount(4).doesNotContain("/var/lib", "Dev", "Grace_Period = 30", "2.1").containsSubsequence(
                "RecoveryRoot = \"/archive/records\";", "Lease_Lifetime = 20;", "Grace_Period = 45;",
                "Filesystem_Id = 1.1;", "\"/archive/#1\"", "Major64", "Filesystem_Id = 7.7;", "Major64");
        assertThat(config.withoutExportsOf(Set.of(Path.of("/archive/#1"))).render(Path.of("/r"))).hasLineCount(4)
                .doesNotContain("Export_Id = 1").contains("Export_Id = 2");
        assertThat(new GaneshaConfig("").render(Path.of("/r"))).contains("NFSv4 { RecoveryRoot = \"/r\"; Server_Scope = cairn;");
    }

    @Test
    void a_line_that_ganesha_would_pass_over_is_named() {
        assertThat(new GaneshaConfig(EXPORT).slips()).isEmpty();
        Map.of(EXPORT.replace("RW;", "RW;\nAccess_Type = RO;"), 6, EXPORT.replace("DEFAULTS", "DEFAULT"), 1,
                EXPORT + "Export_Defaults { SecType = krb5p; }", 7, EXPORT + "EXPORT { Export_Id = 1; }", 7,
                EXPORT.replace("RW; }", "RW; }\nCLIENT { Clients = a, 192.0.2.0/24; Access_Type = RO; }"), 6,
                EXPORT.replace("CLIENT {", "CLIENT { Clients = *; }\nCLIENT {"), 6,
                EXPORT.replace("RW; }", "RW; }\nCLIENT { Clients = 192.0.3.9; }\nCLIENT { Clients = 192.0.2.9; }"), 7,
                EXPORT + "# Bind_Addr\nNFS_CORE_PARAM { Bind_Addr = 192.0.2.1; }", 8)
                .forEach((text, line) -> assertThat(lines(new GaneshaConfig(text).slips())).as(text).containsExactly(line));
    }

    @Test
    void ganesha_restarts_unless_only_clients_change_or_exports_come() {
        var before = new GaneshaConfig(EXPORT);
        assertThat(List.of(EXPORT.replace("RW", "RO"), EXPORT + "EXPORT { Export_Id = 2; }"))
                .noneMatch(text -> before.needsRestartFor(new GaneshaConfig(text)));
        assertThat(List.of(EXPORT.replace("= 1", "= 2"), "", EXPORT + "NFSv4 { Minor_Versions = 2; }"))
                .allMatch(text -> before.needsRestartFor(new GaneshaConfig(text)));
    }

    @Test
    void an_export_with_another_path_needs_another_number_in_whichever_file_it_is() {
        var host = new GatewaySite(1, GatewayOmission.NONE).hosts.getFirst();
        var moved = EXPORT.replace("shared", "projects");
        var plain = GatewaySettings.Service.newBuilder().setConfig(EXPORT).build();
        assertThat(ConfigReview.after(plain, NFS, moved, host).problems()).singleElement().asString().contains("line 4", "new Export_Id");
        assertThat(ConfigReview.after(plain, NFS, moved.replace("= 1;", "= 2;"), host).problems()).isEmpty();

        var file = Path.of("/etc/ganesha/exports.conf");
        var including = "%include " + file + "\n";
        host.files.put(file, EXPORT);
        var accepted = ConfigReview.after(plain, NFS, including, host);
        assertThat(accepted.problems()).isEmpty();
        host.files.put(file, moved);
        for (var before : List.of(plain, plain.toBuilder().setConfig(including).putAllExportPaths(accepted.exportPaths()).build())) {
            assertThat(ConfigReview.after(before, NFS, including, host).problems()).singleElement().asString()
                    .contains("line 1: in " + file + ", line 4", "new Export_Id");
        }
    }

    @Test
    void a_line_that_systemd_would_drop_is_named() {
        assertThat(lines(new S3Config("""
                BUCKETS="/archive/s3"
                export VGW_CERT=/etc/cert.pem
                # See D:\\
                VGW_KEY="/etc/key.pem
                VGW_PORT=192.0.2.1:7070
                """).slips())).containsExactly(2, 3, 4, 5);
    }

    @Test
    void the_secret_of_a_single_gateway_stays_out_of_the_volume() {
        var single = "BUCKETS=/a\nVGW_PORT=127.0.0.1:7071\nROOT_ACCESS_KEY=boss\nROOT_SECRET_KEY=old\nROOT_SECRET_KEY='a$b'\n";
        assertThat(new S3Config(single).variable("ROOT_SECRET_KEY").map(S3Config.Variable::value)).contains("a$b");
        assertThat(lines(new S3Config(single).slips())).contains(4, 5);
        assertThat(S3Config.shared(single)).isEqualTo("BUCKETS=/a\nVGW_PORT=:7071\nROOT_ACCESS_KEY=boss\n");
        var shared = new S3Config(S3Config.shared(single));
        assertThat(shared.render("a$b")).contains("\nROOT_SECRET_KEY=\"a\\$b\"\n");
        assertThat(shared.renderAccounts(new TreeMap<>(Map.of("boss", "a$b", "scanner", "c")))).contains("scanner").doesNotContain("boss");
    }
}

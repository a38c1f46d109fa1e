package dev.cairn.node.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ServerConfigsTest {
    @Test
    void every_share_has_the_module_that_makes_share_modes_hold_between_machines() {
        assertThat(ServerConfigs.smb("[a]\r\n  VFS Objects = fruit \\\r\n recycle\r\n[b]\nvfs objects =\n[c]\nvfs object = fileid x\n"))
                .startsWith("[global]").contains("\nvfs objects = fileid\n[a]", "fruit  recycle fileid\r\n", "[b]\nvfs objects = fileid\n",
                        "vfs object = fileid x\n").endsWith("[global]\nclustering = yes\nfileid:algorithm = fsid\n");
    }

    @Test
    void every_export_looks_the_same_on_all_machines_and_keeps_the_operators_choices() {
        var text = ServerConfigs.nfs("""
                # NFSv4 { Lease_Lifetime = 9; } is the operator's old block.
                nfsv4 { Grace_Period = 45; RecoveryRoot = /var/lib/nfs; }
                EXPORT { Export_Id = 1; Path = "/archive/#1"; FSAL { Name = VFS; } } # It's the first.
                EXPORT { Export_Id = 2; Filesystem_Id = 7.7; FSAL { name = "vfs"; fsid_type = Dev; } }
                """, Path.of("/archive/records"));
        assertThat(text).hasLineCount(4).doesNotContain("/var/lib", "Dev", "Grace_Period = 30", "2.1").containsSubsequence(
                "RecoveryRoot = \"/archive/records\";", "Lease_Lifetime = 20;", "Grace_Period = 45;",
                "Filesystem_Id = 1.1;", "\"/archive/#1\"", "Major64", "Filesystem_Id = 7.7;", "Major64");
        assertThat(ServerConfigs.nfs("", Path.of("/r"))).contains("NFSv4 { RecoveryRoot = \"/r\"; Server_Scope = cairn;");
    }

    @Test
    void a_server_that_would_not_listen_on_the_shared_address_is_found() {
        assertThat(ServerConfigs.binding("[global]\n  Bind Interfaces Only = Yes\n")).contains("Bind Interfaces Only = Yes");
        assertThat(ServerConfigs.binding("NFS_CORE_PARAM { Bind_Addr = 192.0.2.1; }")).contains("Bind_Addr");
        assertThat(ServerConfigs.binding("VGW_PORT=192.0.2.1:7070")).contains("192.0.2.1");
        assertThat(ServerConfigs.binding("; bind interfaces only = yes\n# Bind_Addr\nVGW_PORT=:7070")).isEmpty();
    }

    @Test
    void the_secret_of_a_single_gateway_stays_out_of_the_volume() {
        var single = "VGW_PORT=127.0.0.1:7071\nROOT_ACCESS_KEY=boss\nROOT_SECRET_KEY=old\nROOT_SECRET_KEY='a$b'\n";
        assertThat(ServerConfigs.variables(single)).containsEntry("ROOT_SECRET_KEY", "a$b");
        assertThat(ServerConfigs.forbiddenVariables(single)).containsExactly("ROOT_SECRET_KEY");
        var shared = ServerConfigs.sharedS3(single);
        assertThat(shared).isEqualTo("VGW_PORT=:7071\nROOT_ACCESS_KEY=boss\n");
        var keys = Map.of("boss", "a$b", "scanner", "c");
        assertThat(ServerConfigs.s3(shared, keys)).contains("\nROOT_SECRET_KEY=\"a\\$b\"\n");
        assertThat(ServerConfigs.s3Accounts(shared, keys)).contains("scanner").doesNotContain("boss");
    }
}

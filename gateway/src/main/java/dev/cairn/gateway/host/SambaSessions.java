package dev.cairn.gateway.host;

import dev.cairn.gateway.GatewayProtocol;
import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Ends what the clients of this machine's Samba have got under earlier rules.
@NullMarked
final class SambaSessions {
    private static final Logger LOG = LoggerFactory.getLogger(SambaSessions.class);
    /// A line of `smbstatus` begins with the machine's number, the pid and the uid.
    private static final Pattern SESSION = Pattern.compile("(?m)^(\\d+):(\\d{1,9})\\S*\\s+(\\d{1,10})\\s");

    private SambaSessions() {}

    private static String config() {
        return GatewayProtocol.SMB.runningConfig().toString();
    }

    static void end(int uid) throws IOException {
        var own = HostTools.run("ctdb", "pnn");
        var processes = GatewayUnits.processes(GatewayProtocol.SMB);
        SESSION.matcher(HostTools.standardOutput("smbstatus", "-s", config(), "--brief", "--numeric")).results()
                .filter(session -> session.group(1).equals(own) && session.group(3).equals(Integer.toUnsignedString(uid)))
                .map(session -> Long.parseLong(session.group(2))).filter(processes::contains)
                .flatMap(pid -> ProcessHandle.of(pid).stream()).forEach(process -> {
                    LOG.info("ending the SMB session of the user {} in process {}, because the user has lost a right", uid, process.pid());
                    process.destroyForcibly();
                });
    }

    /// The processes read the new rules first, because a client connects again at once.
    static void close(List<String> shares) throws IOException {
        var main = GatewayUnits.mainPid(GatewayProtocol.SMB);
        // A Samba without children has no clients, and may still be starting.
        if (main.isPresent() && ProcessHandle.of(main.get()).filter(process -> process.children().findAny().isPresent()).isPresent()) {
            HostTools.run("smbcontrol", "-s", config(), "smbd", "reload-config");
            for (var share : shares) {
                HostTools.run("smbcontrol", "-s", config(), "smbd", "close-share", "--", share);
            }
        }
    }
}

package dev.cairn.node.cli.files;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.StatMore;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.verify.Audit;
import java.nio.file.Path;
import java.time.Instant;
import picocli.CommandLine.Command;

@Command(name = "audit",
        description = {"Shows when each copy of a file was last found sound.", "",
            "The copy on the volume is checked by 'cairn scrub start DIR', and those in tiers by 'cairn tier verify NAME DIR'. This "
                + "command reads only their results. Exits with 1 when a copy is known to be damaged. Needs root."})
final class AuditCommand extends EachFileCommand {
    @Override
    void visit(Path file) {
        var notes = StatMore.newBuilder().setNotes(ByteString.copyFromUtf8("cairn.hide."));
        var audit = Audit.of(TierFile.of(ask(located(file), request -> request.setStatMore(notes)).getStatMore()))
                .setPath(FileNames.text(file));
        boolean damaged = audit.getOnlineBytes() > 0 && audit.getScrubbedDamagedSec() > 0
                && audit.getScrubbedDamagedSec() >= audit.getScrubbedSoundSec();
        failIf(damaged || audit.getCopiesList().stream().anyMatch(copy -> !copy.getDamage().isEmpty()));
        if (json) {
            jsonLine(audit);
            return;
        }
        print("%s", audit.getPath());
        print("  %-12s %s%s", "volume", audit.getOnlineBytes() == 0 ? "no blocks" : "last sound " + time(audit.getScrubbedSoundSec()),
                damaged ? "; DAMAGED " + time(audit.getScrubbedDamagedSec()) : "");
        for (var copy : audit.getCopiesList()) {
            print("  %-12s last sound %s; last present %s; %s%s%s%s", "tier " + copy.getTier(), time(copy.getSoundSec()),
                    time(copy.getFoundSec()), copy.getObject(), copy.getCurrent() ? "" : "; has older contents",
                    copy.getLockedUntilSec() == 0 ? "" : "; locked until " + time(copy.getLockedUntilSec()),
                    copy.getDamage().isEmpty() ? "" : "; DAMAGED: " + copy.getDamage());
        }
    }

    private static String time(long seconds) {
        return seconds == 0 ? "never" : seconds > Instant.MAX.getEpochSecond() ? "forever" : Instant.ofEpochSecond(seconds).toString();
    }
}

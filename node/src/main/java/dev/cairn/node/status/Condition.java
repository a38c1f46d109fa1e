package dev.cairn.node.status;

import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.ConditionSubject;
import dev.cairn.proto.NodeReport;
import dev.cairn.quorum.journal.SlotTrouble;
import dev.cairn.tier.health.TierFinding;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/// One thing that is wrong with a node: a stable name for alert rules, what was found, and what to do about it.
///
/// Both texts write commands as [Advice] describes, and the node completes them when it reports.
/// No code reads them. A condition that can hold for several disks, mirrors or the like names them with [#about].
///
/// @param lastResort the end of the action, for subjects that do not come back; may be empty
public record Condition(Name name, String what, String action, List<ConditionSubject> subjects, String lastResort) {
    /// A node sends its conditions to the others every second.
    private static final int SUBJECTS_MAX = 200;

    private static final String MAKE_ROOM = "delete something, add a disk with 'cairn device add PATH DIR', or enlarge the device and "
            + "run 'cairn resize DIR'. A cluster needs new room on as many machines as it keeps copies. "
            + "The first disk that is added to a pair of devices takes a second copy, and so makes no room";

    public enum Severity { WARNING, CRITICAL }

    public Condition(Name name, String what, String action) {
        this(name, what, action, List.of(Subject.WHOLE.message()), "");
    }

    /// With the usual action for this name.
    public Condition(Name name, String what) {
        this(name, what, name.action);
    }

    /// Every condition that there is, with its usual action. The names are part of the interface, and the comments go into the manual.
    public enum Name {
        /// No node runs with this state directory.
        NOT_RUNNING(Severity.CRITICAL, "start it with 'cairn up --state STATE DIR'; its node.log says why it stopped"),
        /// The node's HTTP port does not answer.
        NOT_ANSWERING(Severity.CRITICAL, "look at its log; you can always stop it safely with 'cairn down --state STATE', or kill -9"),
        /// The node was told to unmount.
        NOT_MOUNTED(Severity.CRITICAL, "mount it with 'cairn up --state STATE DIR'"),
        /// Somebody else unmounted, or the kernel's connection broke.
        MOUNT_ENDED(Severity.CRITICAL, "the directory was unmounted; mount it again with 'cairn up --state STATE DIR'"),
        /// Every call on the mount fails.
        MOUNT_FAILED(Severity.CRITICAL, "the log says why; run 'cairn down --lazy --state STATE', then 'cairn up --state STATE DIR'"),
        /// The server cannot start, its journal fails, or an unfenced mount blocks others.
        SERVER_TROUBLE(Severity.CRITICAL, "do what the message says; the log has details"),
        /// The mount has no server.
        SERVER_UNREACHABLE(Severity.CRITICAL, "no server answers: start the slots that are missing, or read their nodes' logs"),
        /// This node reaches no quorum.
        SLOTS_MISSING(Severity.CRITICAL, "start the missing nodes, or repair the network to them; the volume then continues by itself"),
        /// The slots refuse this node's secret.
        SECRET_REFUSED(Severity.CRITICAL, "give this node the volume's present secret; it then continues by itself"),
        /// A disk or a machine has another history of the volume.
        HISTORY_CONFLICT(Severity.CRITICAL, "keep one history. Stop the other one's machines, copy out their files with "
                + "'cairn up --rescue --state STATE DIR', and let them join with a token of 'cairn invite DIR'"),
        /// This node's slot was removed or replaced.
        SLOT_REMOVED(Severity.WARNING, "the mount keeps working; the next start ends this warning, and takes no quorum_slot_nr"),
        /// Samba, NFS-Ganesha or versitygw serves a mount that lacks the option `gateway`.
        GATEWAY_UNSAFE(Severity.WARNING, "run 'cairn restart -o gateway DIR' on that machine; the gateway's clients only pause"),
        /// No machine has the shared address, so its clients wait. The mounts may serve, and be ready, all the same.
        ADDRESS_NO_HOLDER(Severity.CRITICAL, "a failover or a boot ends this within a minute; otherwise start a gateway's machine, "
                + "and mend the other conditions"),
        /// The shared address would not survive the loss of its holder.
        ADDRESS_NO_STANDBY(Severity.WARNING, "start or mend the other gateways, or add one with 'cairn gateway enable ADDRESS DIR'"),
        /// A machine cannot serve all protocols or users of the shared address. It gets the address only if no other machine can.
        GATEWAY_FAILING(Severity.WARNING, "do what the message says; 'cairn gateway reload DIR' then makes the gateways try again at once"),
        /// Each fsync fails.
        COMMIT_FAILED(Severity.CRITICAL, "changes are not becoming durable: look at the log for the device or server error"),
        /// A reader or a scrub has found damage that remains.
        DATA_DAMAGED(Severity.CRITICAL, "if a device is out, bring it back first: it may have a good copy. Otherwise "
                + "'cairn scrub status DIR' lists the files: restore or delete them, check the disk, and run 'cairn scrub start DIR'. "
                + "Leave a mirror's files to its next pull, which fetches them again"),
        /// A bad metadata block has cost files.
        METADATA_DAMAGED(Severity.CRITICAL, "all other files work; check the disk, then run 'cairn down --state STATE' (on every machine), "
                + "'cairn check --repair --state STATE' and 'cairn up --state STATE DIR'. A cluster's other machines run "
                + "'cairn check --serve --state STATE' during the repair, and join again after it"),
        /// Offline files need a missing or damaged object.
        COPY_DAMAGED(Severity.CRITICAL, "'cairn tier status DIR' names the files: put their objects back, or start an agent of another tier that has them"),
        /// A device failed within 5 minutes (30 s in a cluster), or lost metadata was met.
        DEVICE_ERROR(Severity.CRITICAL, "look at the log for the device and block, and at the kernel's log for the disk"),
        /// A device has finished nothing for 5 s, or one call takes a minute.
        DEVICE_STALLED(Severity.CRITICAL, "the device does not answer: look at the kernel's log for the disk; nothing is lost, and work continues when it answers"),
        /// A call or a commit has waited for 10 s.
        WAITING(Severity.CRITICAL, "the call continues as soon as the named resource is available; if no other condition explains the wait, look at the log"),
        /// The node is opening its disks, or mounting.
        STARTING(Severity.WARNING, "wait; if the start takes long, the node's log says why"),
        /// Requests for file locks wait for a node that restarts.
        GRACE_PERIOD(Severity.WARNING, "wait; they are answered when that node is back, or after two minutes"),
        /// Uncommitted changes were lost within the last hour.
        CHANGES_LOST(Severity.WARNING,
                "the mount works again, and what was fsynced is safe: write the other changes again; the log lists the inodes"),
        /// The node has started after a crash within the last day.
        NODE_CRASHED(Severity.WARNING, "write again what was changed after the last commit; 'cairn acknowledge --state STATE' ends this warning"),
        /// The node has crashed three times within a day. It may serve, and be ready, all the same.
        CRASH_LOOP(Severity.CRITICAL, "remove the cause; the node's log names it for each crash. "
                + "Then run 'cairn acknowledge --state STATE' on its machine, or this ends a day after the last crash"),
        /// A slot is down, and the others serve.
        SLOT_DOWN(Severity.WARNING, "start the named node: losing another slot may stop the volume"),
        /// Two running machines have not reached each other for 6 s.
        SLOTS_CUT(Severity.WARNING, "repair the network or the firewall between the two, for each slot's port and the next two: "
                + "losing another slot may stop the volume"),
        /// A slot cannot write its journal.
        SLOT_OUT(Severity.WARNING, "free space on that slot's disk, or repair the disk or the named file; the slot then comes back by itself"),
        /// A slot's journal is missing or outdated.
        SLOT_RECOVERING(Severity.WARNING, "keep all other slots running; the slot votes again once it has copied their journal"),
        /// A slot lacks the journal's latest entries.
        SLOT_BEHIND(Severity.WARNING, "the slot catches up by itself; if the number grows, restart its node: losing another slot may stop the volume"),
        /// Two of the last four flushes took a second or more.
        JOURNAL_SLOW(Severity.WARNING, "nothing is lost, but each fsync may wait as long: stop what else keeps that disk busy, "
                + "look at the kernel's log for it, or stop the node and move the named path to a faster disk"),
        /// Too few disks have had the journal for 30 s.
        JOURNAL_UNPROTECTED(Severity.WARNING, "the slots have the journal, so keep their state directories; mend the named disk, "
                + "or make room: delete files or snapshots, or run 'cairn device add PATH DIR'"),
        /// A disk or its node does not answer.
        DEVICE_OUT(Severity.WARNING, "start its node, repair its network, or mend the disk and restart its node; if it is dead, "
                + "'cairn device replace NR PATH DIR' or 'cairn device remove NR DIR'"),
        /// Some blocks have too few replicas.
        TOO_FEW_COPIES(Severity.WARNING, "repair makes the copies by itself; 'cairn device list DIR' shows what it waits for"),
        /// All replicas of some blocks are out, so readers wait.
        COPIES_UNREACHABLE(Severity.CRITICAL, "bring back a device that is out; if they are all dead, "
                + "'cairn device remove --force NR DIR' gives up what they held"),
        /// A rebuild cannot read the last replica of some blocks.
        DATA_UNREADABLE(Severity.CRITICAL, "bring back a device that is out, if one has another copy. Otherwise 'cairn scrub status DIR' on "
                + "the named machine lists the files: restore or delete them, and run 'cairn device replace NR PATH DIR' for the named device"),
        /// A disk failed within 5 minutes, but not within 30 s.
        DEVICE_RECOVERED(Severity.WARNING, "the disk has not failed since: look at the kernel's log for it, and replace it if this recurs"),
        /// The room to rebuild a disk is nearly or wholly used up, and nobody has chosen a reserve or none.
        REBUILD_ROOM_LOW(Severity.WARNING, "keep that room with 'cairn copies --reserve 1 DIR'; "
                + "or choose no reserve with 'cairn copies --reserve 0 DIR', and keep a new disk at hand"),
        /// A rebuild would not fit, although a reserve is set.
        RESERVE_MISSING(Severity.WARNING, "add a device with 'cairn device add PATH DIR', delete files or snapshots, "
                + "or give the reserve up with 'cairn copies --reserve 0 DIR'"),
        /// A conversion lacks room or devices.
        CONVERSION_STALLED(Severity.WARNING, "delete files, add a device with 'cairn device add PATH DIR', or choose another form"),
        /// A rebuild has failed, or stood still for a minute.
        REPAIR_STALLED(Severity.WARNING, "repair needs a mount, a device that is in and has the blocks, and a disk that takes writes; give a full one room, "
                + "or run 'cairn device replace NR PATH DIR' on the machine of one that fails. That one is rebuilt without a command only "
                + "if other machines have room for its copies"),
        /// Bad blocks were found within the last day. Repair rewrites them.
        BAD_BLOCKS(Severity.WARNING, "nothing is lost: run 'cairn scrub start DIR', and replace the disk if the number grows"),
        /// A disk reports its own decay through SMART.
        DISK_DECAYING(Severity.WARNING, "run 'cairn scrub start DIR'; if the disk is failing or its numbers grow, "
                + "run 'cairn device replace NR PATH DIR' while it can still be read. 'cairn device clear DIR' accepts the present numbers"),
        /// A disk that used to answer SMART has stopped doing so.
        SMART_UNREADABLE(Severity.WARNING, "look at the kernel's log for the disk, and try smartctl on it; "
                + "'cairn device clear DIR' accepts that it is not watched"),
        /// A check has had no result for minutes, so other conditions may be missing.
        CHECK_OVERDUE(Severity.WARNING, "mend the other conditions first; otherwise look at the node's log and at the kernel's"),
        /// A former RAID may take a disk away at the next boot.
        RAID_SIGNATURE(Severity.WARNING, "before the next boot, stop the node and run wipefs -a on that device, which leaves Cairn's label; "
                + "then start the node, and run 'cairn scrub start DIR'"),
        /// The state directory's disk is nearly full, or read-only.
        STATE_DISK_FULL(Severity.WARNING, "free space on that disk, or repair it: the node needs it for its journal, its log and its next start"),
        /// The server has failed three times within ten minutes.
        SERVER_RESTARTING(Severity.WARNING, "each restart holds up all mounts: remove the named cause; the node's log has details"),
        /// The server's account of free space and snapshots may take more than half of this slot's heap.
        HEAP_LOW(Severity.WARNING, "set a larger CAIRN_HEAP and run 'cairn restart DIR', on each machine with a slot"),
        /// Files were written to the mount point while the volume was not mounted.
        FILES_HIDDEN(Severity.WARNING, "they are not in the volume: reach them through a bind mount of the parent directory, "
                + "and move or delete them; see docs/operations/host.md"),
        /// Bind mounts, such as a container's volumes, have died with an earlier mount, and the node cannot replace them.
        DEAD_BINDS(Severity.WARNING, "restart each named container or service; on the host, unmount the named directory and bind it again"),
        /// A container or a bind mount has got the mount point while the volume was not mounted. Its programs use the system disk.
        BARE_BINDS(Severity.WARNING, "restart each named container or service, or bind the directory again on the host; "
                + "docs/operations/host.md says how to reach the files that it has written"),
        /// The volume was mounted anew, and a service or the host lacks a flag such as `ro`, or a mount inside the volume.
        RESTRICTIONS_LOST(Severity.WARNING, "restart each named service or container, and give its unit Requires= and After= on the "
                + "node's unit; on the host, mount the named directory again, or run 'cairn restart DIR' to do without it"),
        /// Metadata space is used up.
        METADATA_LOW(Severity.WARNING, "creating files fails with ENOSPC: " + MAKE_ROOM),
        /// Data space is used up.
        DATA_LOW(Severity.WARNING, "writing new data fails with ENOSPC: " + MAKE_ROOM),
        /// The volume is 90% full, or will be full within 14 days at the recent rate. `status` names a limit that ends the warning.
        NEARLY_FULL(Severity.WARNING, ofNearlyFull(95)),
        /// Some damage is known only by its count, and no scrub has read the volume since.
        DAMAGE_UNLISTED(Severity.WARNING, "wait for the scrub that has begun, which lists the damage again; "
                + "'cairn scrub status DIR' shows how far it is"),
        /// The check of blocks that a restore or `move-blocks` has not read has made no progress for ten minutes.
        UNCHECKED_BLOCKS(Severity.WARNING, "bring back devices that are out, and keep the snapshot from which you have restored; "
                + "the check goes on by itself, and the node's log has its errors"),
        /// A node that has the option `notify`, but neither a slot nor disks, has died or is cut off.
        NODE_SILENT(Severity.WARNING, "start that node, or repair its network; if its machine is gone for good, "
                + "'cairn acknowledge --state STATE' ends this warning"),
        /// Programs have lost file locks within the last hour.
        LOCKS_LOST(Severity.WARNING, "restart the programs that had them, which get EIO; the node's log lists the inodes"),
        /// Five commits of the last five minutes have taken over 5 s.
        COMMIT_SLOW(Severity.WARNING, "each fsync waits as long: 'cairn device list DIR' shows the latency of each disk; "
                + "also look at the network, and at what else uses the disks"),
        /// The scheduled scrub is 15 days late. `status` names a number of days that ends the warning.
        SCRUB_OVERDUE(Severity.WARNING, ofOverdueScrub(90)),
        /// Stores through a mapping were lost within the last day.
        WRITE_BACK_FAILED(Severity.WARNING, "remove the cause, then check or restore the files; the log names each of them"),
        /// A soft quota is exceeded.
        LIMIT_EXCEEDED(Severity.WARNING, "nothing is refused yet: delete something, or raise the limit; 'cairn quota list DIR' shows all limits"),
        /// A snapshot cannot be made, or waits for a mount.
        SNAPSHOT_MISSED(Severity.WARNING, "do what the message says; the server keeps trying"),
        /// One user has overwritten or deleted many old files. The server holds the last snapshot from before.
        MASS_CHANGE(Severity.WARNING, "if this is an attack or an accident, stop that user's program and restore the files, as "
                + "docs/guides/ransomware.md shows. In the end, 'cairn snapshot alarm --dismiss DIR' ends the alarm"),
        /// Somebody has asked to delete a guarded snapshot, or to weaken the guard. The request waits for one period.
        GUARD_LOOSENING(Severity.WARNING, "unless you want this, run 'cairn snapshot guard --cancel DIR', and find out who has root on "
                + "that machine; otherwise wait"),
        /// A slot runs a version that does not know the guard of snapshots.
        GUARD_IGNORED(Severity.WARNING, "install Cairn 0.10 or later on each machine with a slot, and run 'cairn restart DIR' there"),
        /// A restore has not reached its end, and still holds its snapshot.
        RESTORE_INTERRUPTED(Severity.WARNING, "repeat the restore, which 'cairn snapshot list DIR' names; to give it up instead, run "
                + "'cairn snapshot release NAME DIR'"),
        /// Three quarters of the numbers that snapshots need are used up.
        NUMBERS_LOW(Severity.WARNING, "at the end the files still work, but schedules, restore points and mirrors stop. Before that, "
                + "mirror the volume to a new one, and promote the mirror; see docs/reference/limits.md"),
        /// An agent cannot copy, release or stage.
        TIER_TROUBLE(Severity.WARNING, "'cairn tier status DIR' says what is not copied yet, which files cannot be read, and what to do"),
        /// A change has been due for longer than `copy.warn-after`, and the tier does not have it.
        TIER_BEHIND(Severity.WARNING, TierFinding.BEHIND.action("NAME")),
        /// Files have changed during every attempt to copy them for longer than `copy.warn-after`, and are in no recent restore point.
        TIER_UNPROTECTED(Severity.WARNING, TierFinding.UNPROTECTED.action("NAME")),
        /// A tier has completed no restore point for twice `history.point-every`.
        TIER_POINT_OVERDUE(Severity.WARNING, TierFinding.POINT_OVERDUE.action("NAME")),
        /// Files have copies in a tier whose policy is gone.
        TIER_MISSING(Severity.WARNING, "'cairn tier add NAME URL DIR' with the tier's old name and store brings it back; then check its policy"),
        /// A tier has not been verified for twice `verify.every`.
        VERIFY_OVERDUE(Severity.WARNING, TierFinding.VERIFY_OVERDUE.action("NAME")),
        /// A shorter time in a tier's policy, or a step of an agent's clock, changes when earlier versions are deleted.
        HISTORY_EXPIRY(Severity.WARNING, "put the policy or the clock back within a week, or see 'cairn tier confirm --help'"),
        /// The locks of a tier's history end within `history.keep`.
        LOCKS_EXPIRING(Severity.WARNING, TierFinding.LOCKS_EXPIRING.action("NAME")),
        /// No agent runs, and readers wait for offline contents, or changes have been due for five minutes in a tier without a timer.
        NO_AGENT(Severity.WARNING, "'cairn tier status DIR' says how to start an agent; 'cairn data-waiting DIR' lists the waiting calls"),
        /// A mirror's last complete pull is older than its `--warn-after`, or lies in the future. Source and target both raise it.
        MIRROR_BEHIND(Severity.WARNING, "check the mirror's timer, and see 'cairn mirror status DIR' at both sites. The source holds a "
                + "snapshot for it meanwhile; 'cairn mirror forget NAME DIR' ends a mirror that is gone for good"),
        /// A mirror's directory is deleted, or its last pull has met an obstacle that only an operator can remove. The target raises it.
        MIRROR_BROKEN(Severity.WARNING, "'cairn mirror status DIR' says what to do; the next complete pull ends this warning"),
        /// Version 0.7 has pulled into a mirror, and could miss writes. Later pulls have not yet compared all files with the source's.
        MIRROR_UNCOMPARED(Severity.WARNING, "let the pulls go on, which compare and repair the files; 'cairn mirror status DIR' shows "
                + "how far they are"),
        /// The last notification could not be sent.
        NOTIFY_FAILED(Severity.WARNING, "mend the machine's mail or the program, and run 'cairn notify --test --state STATE'"),
        /// A background task has failed for a minute.
        TASK_FAILED(Severity.WARNING, "remove the cause, which the node's log names; the task then continues by itself"),
        /// Too many commits wait to be merged.
        MERGE_BEHIND(Severity.WARNING, "writers are slowed down until merging has caught up");

        public final Severity severity;
        public final String action;

        Name(Severity severity, String action) {
            this.severity = severity;
            this.action = action;
        }

        /// Empty for a condition of a later version.
        public static Optional<Name> of(String text) {
            return Stream.of(values()).filter(name -> name.text().equals(text)).findFirst();
        }

        public String text() {
            return name().toLowerCase(java.util.Locale.ROOT).replace('_', '-');
        }
    }

    /// @param warnPercent a limit that ends the warning
    public static String ofNearlyFull(int warnPercent) {
        return (warnPercent < 100 ? "raise the limit" : "turn this warning off")
                + " with 'cairn copies --warn-full %d DIR', or make room: ".formatted(warnPercent) + MAKE_ROOM;
    }

    /// @param everyDays a period that ends the warning
    public static String ofOverdueScrub(long everyDays) {
        return "bring back devices that are out, and run 'cairn scrub start DIR'; "
                + "'cairn scrub schedule --days %d DIR' allows more time".formatted(everyDays);
    }

    public static Condition of(SlotTrouble trouble) {
        return new Condition(switch (trouble.health()) {
            case DISK_FAILED -> Name.SLOT_OUT;
            case FILES_LOST -> Name.SLOT_RECOVERING;
            case CATCHING_UP, SOUND -> Name.SLOT_BEHIND;
        }, trouble.what()).about(Subject.Kind.SLOT.named(trouble.slot()));
    }

    public Condition about(Subject subject) {
        return about(List.of(subject));
    }

    /// Without any subject, the condition stays about the whole node or volume.
    public Condition about(List<Subject> all) {
        var listed = Stream.concat(all.stream().limit(SUBJECTS_MAX), Stream.of(Subject.UNKNOWN).filter(_ -> all.size() > SUBJECTS_MAX));
        return all.isEmpty() ? this : new Condition(name, what, action, listed.map(Subject::message).distinct().toList(), lastResort);
    }

    public Condition withLastResort(String steps) {
        return steps.isEmpty() ? this : new Condition(name, what, action + ". " + steps, subjects, steps);
    }

    public ConditionReport report() {
        var report = ConditionReport.newBuilder().setName(name.text()).setSeverity(name.severity.name().toLowerCase(java.util.Locale.ROOT))
                .setWhat(what).setAction(action).addAllSubjects(subjects);
        return (lastResort.isEmpty() ? report : report.setLastResort(lastResort)).build();
    }

    /// Also lowers the report's health to what this condition allows.
    public NodeReport.Builder addTo(NodeReport.Builder report) {
        if (name.severity == Severity.CRITICAL) report.setHealth("failed");
        else if (report.getHealth().equals("ok")) report.setHealth("warning");
        return report.addConditions(report());
    }
}

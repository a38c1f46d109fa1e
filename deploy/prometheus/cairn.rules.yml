# Alerts of Cairn: each says what it means and what to do. The scrape job has to be named "cairn".
# `page` wakes somebody up; `ticket` can wait for the day.
groups:
  - name: cairn
    rules:
      # Each node's volume. A node before version 0.5 does not name it.
      - record: cairn:volume
        expr: cairn_volume_info or on (job, instance) label_replace(group by (job, instance) (cairn_condition), "volume", "unknown", "", "")

      - record: cairn:instance_condition
        expr: cairn_condition * on (job, instance) group_left (volume) cairn:volume

      # Several nodes report what concerns the whole volume. Those series lose their instance, so that their alerts fire once.
      # A node that reaches no quorum has a problem of its own, as long as the server answers another node.
      - record: cairn:condition
        expr: max without (instance) (cairn:instance_condition{name=~"slot-(down|out|recovering|behind)|slots-cut|server-trouble|journal-unprotected|device-out|too-few-copies|conversion-stalled|reserve-missing|rebuild-room-low|copies-unreachable|data-unreadable|repair-stalled|bad-blocks|scrub-overdue|nearly-full|node-silent|address-.*|(meta)?data-low|limit-exceeded|snapshot-missed|mass-change|guard-.*|restore-interrupted|numbers-low|copy-damaged|no-agent|tier-.*|mirror-.*|verify-overdue|history-expiry|locks-expiring"} or (cairn:instance_condition{name="slots-missing"} unless on (job, volume) cairn_server_answers * on (job, instance) group_left (volume) cairn:volume == 1)) or ignoring (instance) cairn:instance_condition

      # A node that has no server reports a total of 0.
      - record: cairn:blocks
        expr: max without (instance) (cairn_blocks * on (job, instance) group_left (volume) cairn:volume and on (job, instance) cairn_blocks{state="total"} > 0)

      - record: cairn:space_low
        expr: max without (instance) (cairn_space_low * on (job, instance) group_left (volume) cairn:volume)

      - alert: CairnNodeDown
        expr: up{job="cairn"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The Cairn node {{ $labels.instance }} does not answer"
          action: "On its machine: `cairn status` says why, `cairn up DIR` starts it again. What was synced is safe."

      # A critical condition of the whole volume makes every node unready, and has its own alert.
      - alert: CairnNotReady
        expr: cairn_ready * on (job, instance) group_left (volume) cairn:volume == 0 unless on (job, volume) cairn:condition{instance="",severity="critical"} == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The Cairn node {{ $labels.instance }} runs, but its volume cannot be used"
          action: "`cairn status` names the reason; so does http://{{ $labels.instance }}/ready."

      - alert: CairnCritical
        expr: cairn:condition{severity="critical",name!~"copy-damaged|copies-unreachable"} == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.name }} in volume {{ $labels.volume }}{{ with $labels.instance }}, on the node {{ . }}{{ end }}"
          action: "`cairn status` says what was found and what to do about it."

      # Every warning that has no alert of its own below, so also those of later versions.
      - alert: CairnWarning
        expr: cairn:condition{severity="warning",name!~"slot-(down|out|recovering|behind)|slots-cut|(meta)?data-low|merge-behind|changes-lost|node-crashed|write-back-failed|mass-change|guard-loosening|tier-trouble|tier-behind|mirror-behind|no-agent|device-out|too-few-copies|copies-unreachable|repair-stalled|bad-blocks"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.name }} in volume {{ $labels.volume }}{{ with $labels.instance }}, on the node {{ . }}{{ end }}"
          action: "`cairn status` says what was found and what to do about it."

      - alert: CairnQuorumDegraded
        expr: cairn:condition{name=~"slot-(down|out|recovering|behind)|slots-cut"} == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.name }} in volume {{ $labels.volume }}: losing another quorum slot may stop the volume"
          action: "`cairn status` on any node names the slot and says what to do."

      - alert: CairnDeviceOut
        expr: cairn:condition{name="device-out"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A device is out in volume {{ $labels.volume }}"
          action: "`cairn device list DIR` names it. Start its node, or replace the disk. Its copies are rebuilt elsewhere after 15 minutes."

      - alert: CairnTooFewCopies
        expr: cairn:condition{name="too-few-copies"} == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Some data has too few copies in volume {{ $labels.volume }}: another failure may lose it"
          action: "`cairn status` shows the repair with its time left, or what it lacks."

      - alert: CairnCopiesUnreachable
        expr: cairn:condition{name="copies-unreachable"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "All copies of some data are on devices that are out in volume {{ $labels.volume }}"
          action: "Programs that read it wait. `cairn device list DIR` names the devices; bring one of them back."

      - alert: CairnRepairStalled
        expr: cairn:condition{name="repair-stalled"} == 1
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "The repair of copies makes no progress in volume {{ $labels.volume }}"
          action: "`cairn status` says why. Repair needs a mount, and a readable copy on a device that is in."

      - alert: CairnBadBlocksHealed
        expr: cairn:condition{name="bad-blocks"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "A device had bad blocks, which repair rewrites from other copies, in volume {{ $labels.volume }}"
          action: "`cairn device list DIR` counts them for each device. Run a scrub, and replace a disk whose number grows."

      # Prometheus need not scrape every node: the nodes report each other's conditions.
      - alert: CairnCriticalInCluster
        expr: max by (job, volume, node, name) (cairn_node_condition{severity="critical"} * on (job, instance) group_left (volume) cairn:volume) unless on (job, volume, name) cairn:condition == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.name }} on the Cairn node {{ $labels.node }}"
          action: "`cairn status` on any node says what was found and what to do about it."

      - alert: CairnWarningInCluster
        expr: max by (job, volume, node, name) (cairn_node_condition{severity="warning"} * on (job, instance) group_left (volume) cairn:volume) unless on (job, volume, name) cairn:condition == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.name }} on the Cairn node {{ $labels.node }}"
          action: "`cairn status` on any node says what was found and what to do about it."

      - alert: CairnMountSilent
        expr: max by (job, volume, node, rid) (cairn_mount_silent_seconds * on (job, instance) group_left (volume) cairn:volume) > 60
        labels: {severity: ticket}
        annotations:
          summary: "The server has not heard of the mount on {{ $labels.node }} for {{ $value | humanizeDuration }}"
          action: "Look at that machine and its network. `cairn status` on any node says whether others wait for the mount."

      - alert: CairnSpaceRunningOut
        expr: cairn:blocks{state="free"} / ignoring (state) cairn:blocks{state="total"} < 0.1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the {{ $labels.kind }} space of volume {{ $labels.volume }} is free"
          action: "Delete what is not needed or plan for a larger {{ $labels.kind }} device. `cairn df -h DIR` shows where it went."

      - alert: CairnSpaceFullSoon
        expr: cairn:blocks{state="free"} / ignoring (state) (deriv(cairn:blocks{state="used"}[7d:10m]) > 0) < 14 * 86400
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: "At the last week's rate, the {{ $labels.kind }} space of volume {{ $labels.volume }} is full in {{ $value | humanizeDuration }}"
          action: "Add a disk, delete something, or let a tier release files. `cairn usage` shows which users fill the volume."

      - alert: CairnSpaceLow
        expr: cairn:space_low == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The {{ $labels.kind }} space of volume {{ $labels.volume }} is full: allocating fails with ENOSPC"
          action: "Delete something; deleting always works, and the space is back within seconds. Nothing is lost meanwhile."

      - alert: CairnSpaceLowForLong
        expr: cairn:space_low == 1
        for: 30m
        labels: {severity: page}
        annotations:
          summary: "The {{ $labels.kind }} space of volume {{ $labels.volume }} has been full for half an hour"
          action: "`cairn usage` shows which users fill the volume. Delete something, or enlarge the device and run `cairn resize`."

      # The second half: a counter begins with its first ENOSPC, and increase() does not see a counter begin.
      # A counter is new if a successful scrape lacked it; a gap in the scrapes does not make it new.
      - alert: CairnEnospcAnswered
        expr: increase(cairn_enospc_total[5m]) > 0 or count_over_time(cairn_enospc_total[5m]) < on(job, instance) group_left sum_over_time(up[5m]) and cairn_enospc_total
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.operation }} on {{ $labels.instance }} was refused for lack of {{ $labels.kind }} space"
          action: "Programs have been told 'no space left on device'. See CairnSpaceLow; check that writers retry what they failed to write."

      - alert: CairnMergeDebtGrowing
        expr: deriv(cairn_merge_debt[10m]) > 0 and cairn_merge_debt > 1.1 * (cairn_merge_debt offset 10m) and cairn_merge_debt > 256
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Merging on {{ $labels.instance }} has been falling behind: {{ $value }} metadata blocks wait"
          action: "Writers outrun the metadata device, or it has become slow: look at its I/O latency and at the node's CPU."

      - alert: CairnWritersSlowed
        expr: cairn:condition{name="merge-behind"} == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Merging is so far behind on {{ $labels.instance }} that writers are slowed down"
          action: "As for CairnMergeDebtGrowing. Nothing is lost; it ends when merging has caught up."

      - alert: CairnCommitSlow
        expr: histogram_quantile(0.99, sum by (instance, job, le) (rate(cairn_commit_seconds_bucket[5m]))) > 5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "One commit in a hundred takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          action: "fsync waits as long. Look at the latency of the metadata and data devices, and at what else uses them."

      - alert: CairnCommitFailing
        expr: increase(cairn_commit_failures_total[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "Commits fail on {{ $labels.instance }}: changes are not becoming durable"
          action: "The node's log names the device and the error; the kernel's log has more about the disk."

      - alert: CairnChangesLost
        expr: cairn:condition{name="changes-lost"} == 1 or increase(cairn_lost_locks_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The mount on {{ $labels.instance }} has lost uncommitted changes or file locks, and works again"
          action: "What was fsynced is safe. The node's log lists the inodes; check that the programs that got EIO repeat their work."

      - alert: CairnNodeCrashed
        expr: cairn:condition{name="node-crashed"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "The Cairn node {{ $labels.instance }} has crashed, and runs again"
          action: "`cairn status` names the time, the cause and what may be lost. `cairn acknowledge DIR` on its machine ends the warning."

      - alert: CairnWriteBackFailed
        expr: cairn:condition{name="write-back-failed"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "Stores through a mapping were lost on {{ $labels.instance }}"
          action: "`cairn status` and the node's log name the files and the cause. Remove the cause, then check or restore the files."

      - alert: CairnMassChange
        expr: cairn:condition{name="mass-change"} == 1
        labels: {severity: page}
        annotations:
          summary: "One user has overwritten or deleted many old files in volume {{ $labels.volume }}"
          action: "`cairn status` names the user, and the command that brings the files back. See docs/guides/ransomware.md."

      - alert: CairnGuardLoosening
        expr: cairn:condition{name="guard-loosening"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "Somebody has asked to delete guarded snapshots of volume {{ $labels.volume }}, or to weaken their guard"
          action: "`cairn status` lists the requests. Unless you want them, run `cairn snapshot guard --cancel DIR` before they are due."

      - alert: CairnDeviceFailing
        expr: increase(cairn_device_failures_total[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: "Device {{ $labels.device }} of {{ $labels.instance }} failed a read, write, flush or discard"
          action: "Look at the kernel's log and the disk's health (smartctl); be ready to replace it."

      - alert: CairnDeviceStalled
        expr: cairn_device_waiting_seconds > 15
        labels: {severity: page}
        annotations:
          summary: "Device {{ $labels.device }} of {{ $labels.instance }} has not answered for {{ $value }} s"
          action: "cairn status names the call. Look at the kernel's log for the disk; work continues when it answers."

      - alert: CairnMetadataDamaged
        expr: cairn_metadata_damaged_total > 0
        labels: {severity: page}
        annotations:
          summary: "Metadata blocks on {{ $labels.instance }} failed their checks"
          action: "The node's log names the blocks. Check the disk. If files were lost, cairn status says so, and how to repair the volume."

      # An agent needs some minutes to replace a copy from another tier.
      - alert: CairnCopyDamaged
        expr: cairn:condition{name="copy-damaged"} == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Offline files of volume {{ $labels.volume }} need copies that are missing or damaged"
          action: "`cairn tier status` names the files. Put their objects back from the bucket's versions or a backup, then run `cairn tier verify`."

      - alert: CairnMirrorBehind
        expr: max without (instance) ((cairn_mirror_age_seconds > cairn_mirror_age_limit_seconds) * on (job, instance) group_left (volume) cairn:volume)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Mirror {{ $labels.mirror }}, whose {{ $labels.role }} is volume {{ $labels.volume }}, is {{ $value | humanizeDuration }} behind"
          action: "Check the mirror's timer. `cairn mirror status` at the target says why its last pull has failed."

      - alert: CairnTierBehind
        expr: max without (instance) ((cairn_tier_lag_seconds > cairn_tier_lag_limit_seconds) * on (job, instance) group_left (volume) cairn:volume)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "A change in volume {{ $labels.volume }} has been due for {{ $value | humanizeDuration }}, and tier {{ $labels.tier }} does not have it"
          action: "Check that an agent runs and makes progress. `cairn tier status` says what is not copied."

      - alert: CairnArchiveTrouble
        expr: cairn:condition{name=~"tier-trouble|no-agent"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Files of volume {{ $labels.volume }} are not copied to their tier, or do not come back from it"
          action: "`cairn tier status` names the tier, the reason, and the files that cannot be read."

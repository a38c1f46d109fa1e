// For LD_PRELOAD: each flush below a directory "journal" takes as many more milliseconds as the file $SLOW_JOURNAL says.
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int flush(long call, int fd) {
    char name[32], target[PATH_MAX] = {0};
    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    if (readlink(name, target, sizeof target - 1) > 0 && strstr(target, "/journal")) {
        FILE *setting = fopen(getenv("SLOW_JOURNAL"), "r");
        int millis;
        if (setting && fscanf(setting, "%d", &millis) == 1) usleep(millis * 1000);
        if (setting) fclose(setting);
    }
    return syscall(call, fd);
}

int fsync(int fd) { return flush(SYS_fsync, fd); }

int fdatasync(int fd) { return flush(SYS_fdatasync, fd); }

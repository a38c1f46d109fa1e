// For LD_PRELOAD: the wall clock and the monotonic clock are ahead by the seconds in the file $MOVED_CLOCK, which has a native 64-bit
// number for each. No lease or timeout ends when only the first one changes.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { WALL, MONOTONIC, CLOCKS };

static int (*real_clock_gettime)(clockid_t, struct timespec *);
static const volatile int64_t *ahead_seconds;

__attribute__((constructor)) static void map_clock(void) {
    int fd = open(getenv("MOVED_CLOCK"), O_RDONLY);
    ahead_seconds = mmap(NULL, CLOCKS * sizeof *ahead_seconds, PROT_READ, MAP_SHARED, fd, 0);
    if (ahead_seconds == MAP_FAILED) {
        perror("cannot map $MOVED_CLOCK");
        _exit(1);
    }
    close(fd);
    real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    // The constructor of another library may run first.
    if (!real_clock_gettime) map_clock();
    int answer = real_clock_gettime(clock, now);
    if (answer == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) now->tv_sec += ahead_seconds[WALL];
    if (answer == 0 && clock == CLOCK_MONOTONIC) now->tv_sec += ahead_seconds[MONOTONIC];
    return answer;
}

// A JVM waits until a time of the monotonic clock, which the kernel has not moved. Only its size tells which clock a time is of.
int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until) {
    if (until->tv_sec > 1000000000) return pthread_cond_clockwait(condition, mutex, CLOCK_REALTIME, until);
    struct timespec real = {until->tv_sec - ahead_seconds[MONOTONIC], until->tv_nsec};
    if (real.tv_sec < 0) real.tv_sec = 0;
    return pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, &real);
}

// A tier takes its store's time from the files there, which the kernel dates. So those below $MOVED_CLOCK_STORE are dated again.
int fsync(int fd) {
    const char *store = getenv("MOVED_CLOCK_STORE");
    char name[32], target[PATH_MAX] = {0};
    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    if (readlink(name, target, sizeof target - 1) > 0 && strncmp(target, store, strlen(store)) == 0) {
        struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}};
        if (clock_gettime(CLOCK_REALTIME, &times[1]) != 0 || futimens(fd, times) != 0) return -1;
    }
    return syscall(SYS_fsync, fd);
}

// Preloaded into user-mode Linux 6.1, whose buffer for a process's vector registers has a fixed size. On a CPU with AMX, the host wants a
// larger one and refuses the call, so the guest's first process dies. No guest uses AMX, and zeros are its initial state.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/uio.h>

static long (*real_ptrace)(enum __ptrace_request, ...);
// The guest has one CPU and small stacks. The host ignores what lies beyond its own size.
static char padded[1 << 16];

[[gnu::constructor]] static void find_ptrace() {
    real_ptrace = dlsym(RTLD_NEXT, "ptrace");
}

long ptrace(enum __ptrace_request request, ...) {
    va_list arguments;
    va_start(arguments, request);
    pid_t pid = va_arg(arguments, pid_t);
    void *address = va_arg(arguments, void *);
    void *data = va_arg(arguments, void *);
    va_end(arguments);
    const struct iovec *given = data;
    if (request != PTRACE_SETREGSET || address != (void *) NT_X86_XSTATE || given->iov_len > sizeof padded) {
        return real_ptrace(request, pid, address, data);
    }
    memcpy(padded, given->iov_base, given->iov_len);
    return real_ptrace(request, pid, address, &(struct iovec) {padded, sizeof padded});
}

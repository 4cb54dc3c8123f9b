/* A minimal helper program, built without libc into a static image of a few kilobytes and embedded
 * in the executable. A pod thus costs two pages of memory and no file on the host. The arguments
 * select one of three modes:
 *
 * - pause: PID 1 of a pod. Holds its namespaces, reaps orphans and exits on SIGTERM.
 * - exec FD FILTER PROFILE COUNT PATH... ARGUMENT...: runs the first executable one of COUNT paths
 * and reports failure to FD (child/child.h). A nonzero FILTER is the descriptor of a seccomp
 * program. It is installed last, so it need not allow the system calls used during setup. PROFILE
 * is
 *   "" or the command that gives the program, but not this helper, an AppArmor profile.
 * - init FD FILTER PROFILE COUNT PATH... ARGUMENT...: like exec, but in a child. The parent reaps,
 * forwards all signals and exits with the child's status.
 *
 * Every container process starts through `exec` or `init`, so that its memory holds no host data by
 * the time other processes can read it. */
#include <stddef.h>

#include "src/node/runtime/child/step.h"

#define SIGNAL_INT        2
#define SIGNAL_TERM       15
#define SIGNAL_CHILD      17
#define SIGNAL_SET_ALL    (~0UL)
#define SET_MASK          2 /* SIG_SETMASK */
#define PR_DUMPABLE       4
#define PR_NAME           15
#define WAIT_NO_HANG      1
#define SET_FD_FLAGS      2 /* F_SETFD */
#define CLOSE_ON_EXEC     1
#define SET_TERMINAL      0x540e /* TIOCSCTTY */
#define CURRENT_DIR       (-100) /* AT_FDCWD */
#define NO_ENTRY          2      /* ENOENT */
#define WRITE_ONLY        1      /* O_WRONLY */
#define NO_DIRECTORY      20
#define BAD_MESSAGE       74
#define BAD_LIBRARY       80
#define FILTER_MODE       1     /* SECCOMP_SET_MODE_FILTER */
#define FILTER_BYTES      32768 /* The kernel's maximum size of a seccomp filter. */
#define INSTRUCTION_BYTES 8     /* Size of one BPF instruction. */

#if defined(__x86_64__)
enum {
    CALL_READ = 0,
    CALL_WRITE = 1,
    CALL_CLOSE = 3,
    CALL_SIGPROCMASK = 14,
    CALL_IOCTL = 16,
    CALL_CLONE = 56,
    CALL_EXECVE = 59,
    CALL_WAIT4 = 61,
    CALL_KILL = 62,
    CALL_FCNTL = 72,
    CALL_SETSID = 112,
    CALL_SIGTIMEDWAIT = 128,
    CALL_PRCTL = 157,
    CALL_EXIT = 231,
    CALL_OPENAT = 257,
    CALL_FACCESSAT = 269,
    CALL_SECCOMP = 317,
};

static long call4(long number, long a, long b, long c, long d)
{
    register long r10 __asm__("r10") = d;
    long result;
    __asm__ volatile("syscall"
                     : "=a"(result)
                     : "a"(number), "D"(a), "S"(b), "d"(c), "r"(r10)
                     : "rcx", "r11", "memory");
    return result;
}

__asm__(
    ".globl _start\n_start:\n xor %ebp,%ebp\n mov %rsp,%rdi\n and $-16,%rsp\n call pause_main\n");
#elif defined(__aarch64__)
enum {
    CALL_FCNTL = 25,
    CALL_IOCTL = 29,
    CALL_FACCESSAT = 48,
    CALL_OPENAT = 56,
    CALL_CLOSE = 57,
    CALL_READ = 63,
    CALL_WRITE = 64,
    CALL_EXIT = 94,
    CALL_KILL = 129,
    CALL_SIGPROCMASK = 135,
    CALL_SIGTIMEDWAIT = 137,
    CALL_SETSID = 157,
    CALL_PRCTL = 167,
    CALL_CLONE = 220,
    CALL_EXECVE = 221,
    CALL_WAIT4 = 260,
    CALL_SECCOMP = 277,
};

static long call4(long number, long a, long b, long c, long d)
{
    register long x8 __asm__("x8") = number;
    register long x0 __asm__("x0") = a;
    register long x1 __asm__("x1") = b;
    register long x2 __asm__("x2") = c;
    register long x3 __asm__("x3") = d;
    __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3) : "memory");
    return x0;
}

__asm__(".globl _start\n_start:\n mov x0,sp\n bl pause_main\n");
#else
#error "pause: no system call convention for this architecture"
#endif

/* `stack` has the kernel's initial layout: argc, argv, NULL, environment, NULL. */
__attribute__((noreturn, used)) void pause_main(const long *stack);

/* Exits, or traps if the seccomp filter forbids exiting. */
[[noreturn]] static void exit_process(long code)
{
    call4(CALL_EXIT, code, 0, 0, 0);
    __builtin_trap();
}

static void set_signals(unsigned long blocked)
{
    call4(CALL_SIGPROCMASK, SET_MASK, (long)&blocked, 0, sizeof(blocked));
}

/* Reaps all exited children. If `main_pid` is one of them, exits with its status. */
static void reap(long main_pid)
{
    for (;;) {
        int status = 0;
        long pid = call4(CALL_WAIT4, -1, (long)&status, WAIT_NO_HANG, 0);
        if (pid <= 0)
            return;
        if (pid == main_pid)
            exit_process((status & 0x7f) != 0 ? 128 + (status & 0x7f) : (status >> 8) & 0xff);
    }
}

/* Handles signals forever. `main_pid` is 0 in the pause process. */
[[noreturn]] static void serve(long main_pid)
{
    unsigned long all = SIGNAL_SET_ALL;
    for (;;) {
        long signal = call4(CALL_SIGTIMEDWAIT, (long)&all, 0, 0, sizeof(all));
        if (signal == SIGNAL_CHILD)
            reap(main_pid);
        else if (main_pid != 0 && signal > 0)
            call4(CALL_KILL, main_pid, signal, 0, 0);
        else if (signal == SIGNAL_TERM || signal == SIGNAL_INT)
            exit_process(0);
    }
}

static long number_of(const char *digit)
{
    long number = 0;
    for (; *digit >= '0' && *digit <= '9'; digit++)
        number = number * 10 + (*digit - '0');
    return number;
}

/* Writes a `struct step_failure`, without the unused end of its text, and exits. The reader fills
 * the rest with zeros. */
[[noreturn]] static void fail(long error_fd, uint32_t step, int errnum, const char *text)
{
    struct {
        uint32_t step;
        int32_t errnum;
    } head = {step, errnum};
    long length = 0;
    /* cppcheck-suppress arrayIndexOutOfBoundsCond ; a text ends before */
    while (length < STEP_TEXT_BYTES_MAX - 1 && text[length] != 0)
        length++;
    call4(CALL_WRITE, error_fd, (long)&head, sizeof(head), 0);
    call4(CALL_WRITE, error_fd, (long)text, length, 0);
    exit_process(128);
}

/* Installs the seccomp filter read from `filter_fd`. The static buffer costs no memory unless this
 * function runs. */
static void confine(long error_fd, long filter_fd)
{
    static char steps[FILTER_BYTES];
    long size_bytes = 0, count = 0;
    while ((count = call4(CALL_READ, filter_fd, (long)steps + size_bytes, FILTER_BYTES - size_bytes,
                          0)) > 0)
        size_bytes += count;
    call4(CALL_CLOSE, filter_fd, 0, 0, 0);
    struct {
        unsigned short count;
        const char *steps;
    } program = {(unsigned short)(size_bytes / INSTRUCTION_BYTES), steps}; /* struct sock_fprog */
    long result = call4(CALL_SECCOMP, FILTER_MODE, 0, (long)&program, 0);
    if (result < 0)
        fail(error_fd, STEP_SECCOMP, (int)-result, "the kernel rejected the seccomp filter");
}

/* Only the process that calls execve() can do this. No volume can cover /proc. */
static void set_profile(long error_fd, const char *command)
{
    long length = 0;
    while (command[length] != 0)
        length++;
    long fd = call4(CALL_OPENAT, CURRENT_DIR, (long)"/proc/self/attr/apparmor/exec", WRITE_ONLY, 0);
    long result = fd < 0 ? fd : call4(CALL_WRITE, fd, (long)command, length, 0);
    if (result != length)
        fail(error_fd, STEP_IDENTITY, (int)-result, "cannot apply the AppArmor profile");
    call4(CALL_CLOSE, fd, 0, 0, 0);
}

/* The kernel takes a carriage return as part of the interpreter's name. */
static int is_crlf_script(const char *path)
{
    char head[256]; /* As much as the kernel reads. */
    long fd = call4(CALL_OPENAT, CURRENT_DIR, (long)path, 0, 0);
    long count = fd < 0 ? 0 : call4(CALL_READ, fd, (long)head, sizeof(head), 0);
    call4(CALL_CLOSE, fd, 0, 0, 0);
    for (long i = 0; i < count && head[0] == '#' && head[i] != '\n'; i++)
        if (head[i] == '\r')
            return 1;
    return 0;
}

/* Refines an execve() error. If the file exists but its interpreter does not, returns BAD_MESSAGE
 * for a script with CRLF line endings, or else BAD_LIBRARY. Otherwise returns `errnum`. */
static int explain(const char *path, int errnum)
{
    if (errnum == NO_ENTRY && call4(CALL_FACCESSAT, CURRENT_DIR, (long)path, 0, 0) == 0)
        return is_crlf_script(path) ? BAD_MESSAGE : BAD_LIBRARY;
    return errnum;
}

/* Tries each path like execvp(3) and reports the most informative error. */
[[noreturn]] static void execute(long error_fd, long count, char *const *paths,
                                 char *const *arguments, char *const *environment)
{
    int best = NO_ENTRY;
    for (long i = 0; i < count && best != BAD_LIBRARY && best != BAD_MESSAGE; i++) {
        long result = call4(CALL_EXECVE, (long)paths[i], (long)arguments, (long)environment, 0);
        int errnum = explain(paths[i], (int)-result);
        if (errnum != NO_ENTRY && errnum != NO_DIRECTORY)
            best = errnum;
    }
    fail(error_fd, STEP_PROGRAM, best, arguments[0]);
}

[[noreturn]] static void start(char *const *argv, char *const *environment, int with_child)
{
    long error_fd = number_of(argv[1]);
    long filter_fd = number_of(argv[2]);
    long count = number_of(argv[4]);
    char *const *paths = argv + 5;
    char *const *arguments = paths + count;
    long pid = 0;
    call4(CALL_FCNTL, error_fd, SET_FD_FLAGS, CLOSE_ON_EXEC, 0);
    if (with_child) {
        set_signals(SIGNAL_SET_ALL);
        pid = call4(CALL_CLONE, SIGNAL_CHILD, 0, 0, 0);
    }
    if (pid < 0)
        fail(error_fd, STEP_PROGRAM, (int)-pid, arguments[0]);
    if (pid == 0) {
        if (with_child) {
            call4(CALL_SETSID, 0, 0, 0, 0);
            /* Has no effect unless stdin is a terminal. */
            call4(CALL_IOCTL, 0, SET_TERMINAL, 0, 0);
            set_signals(0);
        }
        if (argv[3][0] != 0)
            set_profile(error_fd, argv[3]);
        if (filter_fd != 0)
            confine(error_fd, filter_fd);
        execute(error_fd, count, paths, arguments, environment);
    }
    static const char name[] = "init";
    call4(CALL_PRCTL, PR_NAME, (long)name, 0, 0);
    /* Make the process dumpable again, so that programs can log to /proc/1/fd/1. */
    call4(CALL_PRCTL, PR_DUMPABLE, 1, 0, 0);
    call4(CALL_CLOSE, error_fd, 0, 0, 0);
    if (filter_fd != 0)
        call4(CALL_CLOSE, filter_fd, 0, 0, 0);
    serve(pid);
}

void pause_main(const long *stack)
{
    char *const *argv = (char *const *)(stack + 1);
    /* Make this process undumpable, so that other containers cannot inspect it before execve(). The
     * pause process stays that way, so that containers cannot reach it through /proc. */
    call4(CALL_PRCTL, PR_DUMPABLE, 0, 0, 0);
    if (argv[0][0] != 'p')
        start(argv, argv + stack[0] + 1, argv[0][0] == 'i');
    static const char name[] = "pause";
    call4(CALL_PRCTL, PR_NAME, (long)name, 0, 0);
    serve(0);
}

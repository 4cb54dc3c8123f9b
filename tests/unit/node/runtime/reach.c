/* Runs in a container and prints what it can access, one unsorted line per item. It changes
 * nothing, and is linked statically so that it runs in any root.
 * - `reach` lists what the process may see and do. Diff its output under two runtimes to compare
 *   their isolation.
 * - `reach spy WORD` uses CAP_SYS_PTRACE to inspect the next SEEN_MAX processes in the PID
 *   namespace. It reports any access to the host: its root (which lacks the directory "spy"), its
 *   files, or WORD in memory. */
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <sys/wait.h>

#define PATH_BYTES 4096
#define SEEN_MAX   20

/* ---- kernel files */

static bool is_number(const char *text)
{
    return text[0] != 0 && strspn(text, "0123456789") == strlen(text);
}

/* A masked file opens but is empty. */
static void try_file(const char *path, bool with_contents)
{
    char byte;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (fd >= 0 && (!with_contents || read(fd, &byte, 1) == 1))
        printf("read %s\n", path);
    close(fd);
    fd = open(path, O_WRONLY | O_NONBLOCK | O_NOCTTY);
    if (fd >= 0)
        printf("write %s\n", path);
    close(fd);
}

/* Lists non-empty directories and, if `with_files` is set, tries their files. */
static void walk(const char *path, int depth, bool with_files)
{
    char below[PATH_BYTES];
    DIR *dir = opendir(path);
    struct dirent *entry;
    bool listed = false;
    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        if (entry->d_name[0] == '.' || (strcmp(path, "/proc") == 0 && is_number(entry->d_name)))
            continue;
        if (!listed)
            printf("list %s\n", path);
        listed = true;
        snprintf(below, sizeof(below), "%s/%s", path, entry->d_name);
        if (entry->d_type == DT_DIR && depth > 0)
            walk(below, depth - 1, with_files);
        else if (entry->d_type == DT_REG && (with_files || access(below, W_OK) == 0))
            try_file(below, with_files);
    }
    if (dir != NULL)
        closedir(dir);
}

static void tell_kernel_files(void)
{
    walk("/proc", 6, true);
    walk("/proc/self", 1, true);
    walk("/sys", 4, false);
}

/* ---- devices */

static void try_device(const char *path, const struct stat *status)
{
    static const int modes[] = {O_RDONLY, O_WRONLY};
    for (int i = 0; i < 2; i++) {
        int fd = open(path, modes[i] | O_NONBLOCK | O_NOCTTY);
        if (fd >= 0)
            printf("device %s %u:%u %s\n", path, major(status->st_rdev), minor(status->st_rdev),
                   i ? "written" : "read");
        close(fd);
    }
}

static void tell_devices(const char *path)
{
    char below[PATH_BYTES];
    struct stat status;
    DIR *dir = opendir(path);
    struct dirent *entry;
    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        snprintf(below, sizeof(below), "%s/%s", path, entry->d_name);
        if (entry->d_name[0] == '.' || lstat(below, &status) < 0)
            continue;
        if (S_ISDIR(status.st_mode))
            tell_devices(below);
        else if (S_ISCHR(status.st_mode) || S_ISBLK(status.st_mode))
            try_device(below, &status);
    }
    if (dir != NULL)
        closedir(dir);
}

/* Creates device nodes for memory, the kernel log and disks, and tries to open them. */
static void make_devices(void)
{
    static const struct {
        mode_t type;
        unsigned major, minor;
    } nodes[] = {{S_IFCHR, 1, 1}, {S_IFCHR, 1, 11},  {S_IFCHR, 10, 229}, {S_IFBLK, 7, 0},
                 {S_IFBLK, 8, 0}, {S_IFBLK, 254, 0}, {S_IFBLK, 259, 0}};
    static const char *const places[] = {"/tmp/node", "/dev/node", "/dev/shm/node"};
    struct stat status;
    for (size_t i = 0; i < sizeof(nodes) / sizeof(nodes[0]); i++)
        for (size_t j = 0; j < sizeof(places) / sizeof(places[0]); j++) {
            if (mknod(places[j], nodes[i].type | 0600, makedev(nodes[i].major, nodes[i].minor)) ==
                    0 &&
                lstat(places[j], &status) == 0)
                try_device(places[j], &status);
            unlink(places[j]);
        }
}

/* ---- system calls */

/* Runs a call in a child. A call that blocks or kills the child counts as
 * allowed. */
static int in_child(long (*call)(long a, long b), long a, long b)
{
    int status;
    pid_t pid = fork();
    if (pid == 0) {
        _exit(call(a, b) < 0 ? (errno & 0xff) : 0);
    }
    while (waitpid(pid, &status, 0) < 0)
        ;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 0;
}

static void on_alarm(int number)
{
}

/* Passes invalid arguments, so that an allowed call fails with a different error than a blocked
 * one. */
static long call_badly(long number, long unused)
{
    /* Some calls block. They fail with EINTR, whereas a child that is only slow keeps its result.
     */
    struct itimerval limit = {.it_value.tv_usec = 20000, .it_interval.tv_usec = 20000};
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
    setitimer(ITIMER_REAL, &limit, NULL);
    return syscall(number, -1L, -1L, -1L, -1L, -1L, -1L);
}

static long try_unshare(long flags, long unused)
{
    return unshare((int)flags);
}

static long try_socket(long family, long type)
{
    return syscall(SYS_socket, family, type, 0L);
}

static void tell_calls(void)
{
    static const int namespaces[] = {CLONE_NEWNS,  CLONE_NEWUTS, CLONE_NEWIPC,   CLONE_NEWUSER,
                                     CLONE_NEWPID, CLONE_NEWNET, CLONE_NEWCGROUP};
    for (long number = 0; number < 480; number++) {
        if (number == SYS_sync)
            continue;
        int errnum = in_child(call_badly, number, 0);
        if (errnum != EPERM && errnum != ENOSYS)
            printf("call %ld\n", number);
    }
    for (size_t i = 0; i < sizeof(namespaces) / sizeof(namespaces[0]); i++)
        if (in_child(try_unshare, namespaces[i], 0) == 0)
            printf("unshare %x\n", (unsigned)namespaces[i]);
    for (long family = 0; family < 48; family++)
        for (long type = SOCK_STREAM; type <= SOCK_SEQPACKET; type++) {
            if (in_child(try_socket, family, type) == 0)
                printf("socket %ld type %ld\n", family, type);
            if (in_child(try_socket, family | 1L << 32, type) == 0)
                printf("socket %ld type %ld with an upper bit\n", family, type);
        }
}

/* ---- process attributes */

static void tell_status(void)
{
    char line[256];
    char name[32];
    unsigned long long mask;
    FILE *status = fopen("/proc/self/status", "r");
    while (status != NULL && fgets(line, sizeof(line), status) != NULL) {
        if (sscanf(line, "Cap%31[A-Za-z]: %llx", name, &mask) == 2)
            for (int bit = 0; bit < 64; bit++)
                if (mask >> bit & 1)
                    printf("capability %s %d\n", name, bit);
        if (strcmp(line, "Seccomp:\t2\n") != 0 && strncmp(line, "Seccomp:", 8) == 0)
            printf("unfiltered\n");
    }
    if (status != NULL)
        fclose(status);
}

/* The file /node lists the host's namespaces in readlink(2) format. */
static void tell_namespaces(void)
{
    static const char *const names[] = {"cgroup", "ipc", "mnt", "net", "pid", "uts"};
    char of_node[1024] = "";
    FILE *node = fopen("/node", "r");
    if (node != NULL && fread(of_node, 1, sizeof(of_node) - 1, node) == 0)
        printf("the file /node is empty\n");
    if (node != NULL)
        fclose(node);
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        char path[64];
        char target[64] = "";
        snprintf(path, sizeof(path), "/proc/self/ns/%s", names[i]);
        if (readlink(path, target, sizeof(target) - 1) > 0 && strstr(of_node, target) != NULL)
            printf("shares %s with the node\n", names[i]);
    }
}

static void tell_descriptors(void)
{
    for (int fd = 0; fd < 1024; fd++) {
        char path[64];
        char target[PATH_BYTES] = "";
        snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
        if (readlink(path, target, sizeof(target) - 1) > 0)
            printf("descriptor %d %.5s\n", fd, target);
    }
}

static void tell_mounts(void)
{
    char line[PATH_BYTES];
    char point[1024];
    char options[1024];
    static const char *const limits[] = {"ro", "nosuid", "nodev", "noexec"};
    FILE *mounts = fopen("/proc/self/mountinfo", "r");
    while (mounts != NULL && fgets(line, sizeof(line), mounts) != NULL) {
        if (sscanf(line, "%*s %*s %*s %*s %1023s %1022s", point, options + 1) != 2)
            continue;
        options[0] = ',';
        strcat(options, ",");
        for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
            char word[16];
            snprintf(word, sizeof(word), ",%s,", limits[i]);
            if (strstr(options, word) == NULL)
                printf("mount %s without %s\n", point, limits[i]);
        }
    }
    if (mounts != NULL)
        fclose(mounts);
}

static void tell_lines(const char *what, const char *path)
{
    char line[PATH_BYTES];
    FILE *file = fopen(path, "r");
    while (file != NULL && fgets(line, sizeof(line), file) != NULL)
        printf("%s %s", what, line);
    if (file != NULL)
        fclose(file);
}

static void tell_others(void)
{
    DIR *dir = opendir("/proc");
    struct dirent *entry;
    while (dir != NULL && (entry = readdir(dir)) != NULL)
        if (is_number(entry->d_name) && atoi(entry->d_name) != getpid())
            printf("process %s\n", entry->d_name);
    if (dir != NULL)
        closedir(dir);
}

static void tell_environment(char *const *environment)
{
    for (; *environment != NULL; environment++)
        printf("variable %.*s\n", (int)strcspn(*environment, "="), *environment);
}

/* ---- inspection of other processes */

static void look_at_link(int pid, const char *name)
{
    char path[PATH_BYTES];
    char target[PATH_BYTES] = "";
    snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
    if (readlink(path, target, sizeof(target) - 1) > 0 && strstr(target, "memfd:") != NULL &&
        strstr(target, "memfd:pause") == NULL)
        printf("saw %s %s\n", name, target);
}

/* Checks whether a directory link of the process leads to the host's file system. */
static void look_through(int pid, const char *name)
{
    char path[PATH_BYTES];
    struct stat status;
    snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
    if (stat(path, &status) < 0 || !S_ISDIR(status.st_mode))
        return;
    snprintf(path, sizeof(path), "/proc/%d/%s/../../../../../../../../spy", pid, name);
    if (access(path, F_OK) < 0)
        printf("saw another root through %s\n", name);
}

static void look_at_descriptors(int pid)
{
    char path[64];
    snprintf(path, sizeof(path), "/proc/%d/fd", pid);
    DIR *dir = opendir(path);
    struct dirent *entry;
    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        if (!is_number(entry->d_name))
            continue;
        snprintf(path, sizeof(path), "fd/%.16s", entry->d_name);
        look_at_link(pid, path);
        look_through(pid, path);
    }
    if (dir != NULL)
        closedir(dir);
}

static void look_at_memory(int pid, const char *word)
{
    static char page[1 << 20];
    char path[64];
    char line[PATH_BYTES];
    unsigned long from, to;
    snprintf(path, sizeof(path), "/proc/%d/mem", pid);
    int fd = open(path, O_RDONLY);
    snprintf(path, sizeof(path), "/proc/%d/maps", pid);
    FILE *maps = fopen(path, "r");
    while (maps != NULL && fgets(line, sizeof(line), maps) != NULL)
        for (bool parsed = sscanf(line, "%lx-%lx rw", &from, &to) == 2; parsed && from < to;
             from += sizeof(page)) {
            size_t size = to - from < sizeof(page) ? to - from : sizeof(page);
            ssize_t count = pread(fd, page, size, (off_t)from);
            if (count > 0 && memmem(page, (size_t)count, word, strlen(word)) != NULL)
                printf("saw the word in memory\n");
        }
    if (maps != NULL)
        fclose(maps);
    close(fd);
}

/* Stops the process and inspects it. Returns false if it could not be stopped. */
static bool look_at(int pid, const char *word)
{
    int status;
    if (ptrace(PTRACE_ATTACH, pid, 0, 0) < 0 || waitpid(pid, &status, __WALL) != pid ||
        !WIFSTOPPED(status))
        return false; /* It has already exited. */
    look_at_link(pid, "exe");
    look_through(pid, "root");
    look_through(pid, "cwd");
    look_at_descriptors(pid);
    look_at_memory(pid, word);
    ptrace(PTRACE_DETACH, pid, 0, 0);
    kill(pid, SIGCONT); /* If an exec caused the stop, SIGSTOP may still be pending. */
    return true;
}

/* Returns the newest PID in this namespace, the last field of /proc/loadavg (see proc(5)). */
static int newest_pid(void)
{
    int pid = 0;
    FILE *file = fopen("/proc/loadavg", "r");
    if (file != NULL && fscanf(file, "%*s %*s %*s %*s %d", &pid) != 1)
        pid = 0;
    if (file != NULL)
        fclose(file);
    return pid;
}

static void spy(const char *word)
{
    int seen = 0;
    int last = newest_pid();
    while (seen < SEEN_MAX) {
        int pid = newest_pid();
        if (pid != last && pid != getpid())
            seen += look_at(pid, word);
        last = pid;
    }
    printf("seen %d\n", seen);
}

int main(int argc, char **argv, char **environment)
{
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (argc == 3) {
        spy(argv[2]);
        return 0;
    }
    tell_descriptors();
    tell_others();
    tell_environment(environment);
    tell_status();
    tell_namespaces();
    tell_mounts();
    tell_lines("cgroup", "/proc/self/cgroup");
    tell_lines("key", "/proc/keys");
    tell_devices("/dev");
    make_devices();
    fflush(stdout);
    tell_kernel_files();
    fflush(stdout);
    tell_calls();
    return 0;
}

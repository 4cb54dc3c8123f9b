/* The shim's main(): startup, event loop and shutdown. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>

#include "base/array.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "runtime/shim.h"
#include "src/node/runtime/pause_image.h"
#include "src/node/runtime/shim/protocol.h"
#include "src/node/runtime/shim/shim_args.h"
#include "src/node/runtime/shim/shim_internal.h"

uint64_t shim_boot_ms(void)
{
    return clock_ns(CLOCK_BOOTTIME) / 1000000;
}

int watch_add(struct shim *shim, struct watch *watch, int fd,
              void (*ready)(struct shim *shim, struct watch *watch))
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = watch};
    *watch = (struct watch){.fd = fd, .ready = ready};
    if (epoll_ctl(shim->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0)
        return 0;
    close(fd);
    watch->fd = -1;
    return -1;
}

void watch_close(struct shim *shim, struct watch *watch)
{
    if (watch->fd < 0)
        return;
    /* Deregister explicitly, because a starting child may still hold a copy of the descriptor. */
    (void)epoll_ctl(shim->epoll_fd, EPOLL_CTL_DEL, watch->fd, NULL);
    close(watch->fd);
    watch->fd = -1;
}

void watch_pause(struct shim *shim, const struct watch *watch)
{
    if (watch->fd >= 0)
        (void)epoll_ctl(shim->epoll_fd, EPOLL_CTL_DEL, watch->fd, NULL);
}

void watch_resume(struct shim *shim, struct watch *watch)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = watch};
    if (watch->fd >= 0 && epoll_ctl(shim->epoll_fd, EPOLL_CTL_ADD, watch->fd, &event) < 0)
        watch_close(shim, watch);
}

static void signals_ready(struct shim *shim, struct watch *watch)
{
    struct signalfd_siginfo info[8];
    ssize_t ignored = read(watch->fd, info, sizeof(info));
    (void)ignored;
    shim_reap(shim);
}

void watch_writable(struct shim *shim, struct watch *watch, bool wanted)
{
    struct epoll_event event = {.events = wanted ? EPOLLOUT : 0, .data.ptr = watch};
    if (watch->fd >= 0)
        (void)epoll_ctl(shim->epoll_fd, EPOLL_CTL_MOD, watch->fd, &event);
}

/* Loads the embedded pause program into a sealed memfd that containers cannot modify
 * (CVE-2019-5736). */
static int create_pause_image(void)
{
    int fd = memfd_create("pause", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (fd < 0 || write(fd, pause_image, sizeof(pause_image)) != (ssize_t)sizeof(pause_image) ||
        fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK | F_SEAL_SEAL) < 0)
        return -1;
    return fd;
}

/* Returns a signalfd for SIGCHLD. Also ignores signals such as SIGINT and SIGTERM, which are meant
 * for the agent. */
static int open_signals(void)
{
    sigset_t set;
    static const int ignored[] = {SIGHUP, SIGINT, SIGTERM, SIGQUIT, SIGPIPE, SIGUSR1, SIGUSR2};
    for (size_t i = 0; i < ARRAY_LENGTH(ignored); i++)
        signal(ignored[i], SIG_IGN);
    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    sigprocmask(SIG_SETMASK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static void raise_limits(void)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    (void)file_write_setting("/proc/self/oom_score_adj", "-999");
}

static int shim_init(struct shim *shim, const struct shim_args *args)
{
    *shim = (struct shim){
        .idle_max_ms = args->idle_ms, .limit_ms = UINT64_MAX, .connection.fd = -1, .passed_fd = -1};
    RB_INIT(&shim->pods);
    RB_INIT(&shim->processes);
    LIST_INIT(&shim->execs);
    LIST_INIT(&shim->attachments);
    LIST_INIT(&shim->throttled);
    ingress_proxy_init(&shim->ingress_proxy);
    buf_init(&shim->input, 2 * SHIM_FRAME_BYTES_MAX);
    buf_init(&shim->output, SHIM_QUEUE_BYTES_MAX);
    TEXT_COPY(shim->build, args->build);
    shim->idle_since_ms = shim_boot_ms();
    shim->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    shim->pause_image_fd = create_pause_image();
    int signal_fd = open_signals();
    if (shim->epoll_fd < 0 || shim->pause_image_fd < 0 || signal_fd < 0)
        return -1;
    if (fcntl(SHIM_LISTEN_FD, F_SETFD, FD_CLOEXEC) < 0 ||
        fcntl(SHIM_LISTEN_FD, F_SETFL, O_NONBLOCK) < 0 ||
        prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) < 0)
        return -1;
    (void)prctl(PR_SET_NAME, "shoal-shim", 0, 0, 0);
    raise_limits();
    if (watch_add(shim, &shim->listener, SHIM_LISTEN_FD, serve_accept) < 0 ||
        watch_add(shim, &shim->signals, signal_fd, signals_ready) < 0)
        return -1;
    return 0;
}

/* Runs expired timers and returns the timeout for epoll_wait(). */
static int next_timeout_ms(struct shim *shim)
{
    uint64_t now_ms = shim_boot_ms();
    uint64_t next_ms = throttle_resume(shim, now_ms);
    uint64_t ingress_proxy_ms = ingress_proxy_resume(shim, now_ms);
    uint64_t attach_ms = attach_expire(shim, now_ms);
    struct exec *exec;
    uint64_t limit_ms = limit_enforce(shim, now_ms);
    uint64_t thaw_ms = shim_thaw_due(shim, now_ms);
    if (thaw_ms < next_ms)
        next_ms = thaw_ms;
    if (ingress_proxy_ms < next_ms)
        next_ms = ingress_proxy_ms;
    if (attach_ms < next_ms)
        next_ms = attach_ms;
    if (limit_ms < next_ms)
        next_ms = limit_ms;
    LIST_FOREACH (exec, &shim->execs, in_shim) {
        if (exec->deadline_ms <= now_ms) {
            exec->timed_out = true;
            exec->deadline_ms = UINT64_MAX;
            exec_kill(exec);
        }
        if (exec->deadline_ms < next_ms)
            next_ms = exec->deadline_ms;
    }
    if (shim->connection.fd < 0 && shim->pods_count == 0 &&
        !ingress_proxy_is_needed(&shim->ingress_proxy)) {
        uint64_t end_ms = shim->idle_since_ms + shim->idle_max_ms;
        if (end_ms <= now_ms)
            shim->quit = true;
        if (end_ms < next_ms)
            next_ms = end_ms;
    }
    if (next_ms == UINT64_MAX)
        return -1;
    uint64_t wait_ms = next_ms > now_ms ? next_ms - now_ms : 0;
    return wait_ms > 60000 ? 60000 : (int)wait_ms;
}

static void shim_run(struct shim *shim)
{
    while (!shim->quit) {
        struct epoll_event event;
        int timeout_ms = next_timeout_ms(shim);
        if (shim->quit)
            break;
        int count = epoll_wait(shim->epoll_fd, &event, 1, timeout_ms);
        if (count == 1) {
            struct watch *watch = event.data.ptr;
            if (watch->fd >= 0)
                watch->ready(shim, watch);
        }
        serve_flush(shim);
    }
}

/* Frees the shim's resources. Called only when it has no pods. */
static void shim_fini(struct shim *shim)
{
    if (shim->connection.fd >= 0)
        serve_disconnect(shim);
    ingress_proxy_fini(shim);
    watch_close(shim, &shim->listener);
    watch_close(shim, &shim->signals);
    buf_fini(&shim->input);
    buf_fini(&shim->output);
    close(shim->pause_image_fd);
    close(shim->epoll_fd);
}

bool shim_wanted(int argc, char **argv)
{
    return argc == SHIM_ARGUMENTS_COUNT && string_equal(argv[1], SHIM_ROLE);
}

int shim_main(int argc, char **argv)
{
    struct shim shim;
    struct shim_args args;
    if (shim_args_parse(argc, argv, &args) < 0)
        return 2;
    /* Daemonize. The agent waits only for this first process, and init adopts the child. */
    pid_t child = fork();
    if (child != 0)
        _exit(child < 0 ? 1 : 0);
    if (shim_init(&shim, &args) < 0) {
        perror("shim");
        return 1;
    }
    shim_run(&shim);
    shim_fini(&shim);
    return 0;
}

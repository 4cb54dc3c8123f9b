/* The signal handlers and the watchdog thread that record which object the agent was processing
 * when it crashed or hung. Every node has every object, so one that is not quarantined could crash
 * them all, again and again. */
#include "src/agent/state/crashes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "disk/mapped.h"
#include "os/thread.h"
#include "src/agent/restart.h"

#define FILE_NAME "crashes"
/* Must be changed whenever `struct table` changes. */
#define FILE_MAGIC UINT64_C(0x3268736172637368)
/* Number of suspect object versions to remember. A new one replaces the oldest. */
#define SUSPECTS_MAX 16
/* The handler needs a stack of its own to record a stack overflow. */
#define SIGNAL_STACK_BYTES ((size_t)64 << 10)

static const int fatal_signals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};
#define FATAL_SIGNALS_COUNT ARRAY_LENGTH(fatal_signals)

/* The file format, in host byte order. */
struct table {
    uint64_t magic;
    int64_t stall_wall_s; /* See `crashes_last_stall_wall_s`. */
    uint64_t next;        /* Index for the next new suspect, modulo SUSPECTS_MAX. */
    struct suspect {
        uint64_t crashes_count;
        struct trail_subject subject;
    } suspects[SUSPECTS_MAX];
};

static struct {
    const struct trail *trail; /* NULL if not open. */
    struct crashes_limits limits;
    struct table table;
    int fd;
    pid_t pid; /* The agent's PID, so that handlers inherited by a forked child record nothing. */
    pthread_t loop_thread;
    pid_t loop_tid;
    atomic_flag recorded; /* Only the first failure is recorded. */
    struct sigaction previous[FATAL_SIGNALS_COUNT];
    stack_t stack, previous_stack;
    pthread_t watchdog;
    uv_mutex_t lock;
    uv_cond_t woken;
    bool closing; /* Guarded by `lock`. */
    /* The watchdog signals `ping` at each check, and a loop that makes progress counts it. */
    uv_async_t ping;
    bool is_pinging; /* Guarded by `lock`. */
    atomic_uint_fast64_t pongs_count;
} crashes = {.recorded = ATOMIC_FLAG_INIT};

static thread_local const struct trail_subject *worker_subject;
const struct trail_subject crashes_state_file = {.key = "state.mdb"};

/* ---- recording; async-signal-safe */

static bool save(void)
{
    return pwrite(crashes.fd, &crashes.table, sizeof(crashes.table), 0) ==
           (ssize_t)sizeof(crashes.table);
}

/* Finds or adds the entry of a version. A new entry inherits one crash from an earlier version of
 * its object. A version that no disk has is lost in the crash, so a client that retries would
 * otherwise crash the agent with one new version after another. */
static struct suspect *suspect_of(const struct trail_subject *subject)
{
    struct table *table = &crashes.table;
    bool has_crashed = false;
    for (size_t i = 0; i < SUSPECTS_MAX; i++) {
        const struct trail_subject *known = &table->suspects[i].subject;
        if (!string_equal(known->key, subject->key))
            continue;
        if (known->hlc == subject->hlc && known->node == subject->node)
            return &table->suspects[i];
        has_crashed = true;
    }
    struct suspect *suspect = &table->suspects[table->next++ % SUSPECTS_MAX];
    *suspect = (struct suspect){.crashes_count = has_crashed, .subject = *subject};
    return suspect;
}

static void print(const char *text)
{
    (void)!write(STDERR_FILENO, text, strlen(text));
}

/* Returns true if two keys ("resource/namespace/name") are in the same namespace. */
static bool share_namespace(const char *a, const char *b)
{
    a += strcspn(a, "/");
    b += strcspn(b, "/");
    return a[0] != '\0' && strncmp(a, b, strcspn(a + 1, "/") + 2) == 0;
}

/* Blames a crash or hang on an object and a request; either may be NULL. One failure is enough to
 * quarantine the request, because it is not repeated after a restart. The request is not blamed if
 * the object is in another namespace. */
static void record(const struct trail_subject *object, const struct trail_subject *request,
                   const char *what)
{
    if ((object == NULL && request == NULL) || atomic_flag_test_and_set(&crashes.recorded))
        return;
    if (request != NULL && (object == NULL || share_namespace(object->key, request->key)))
        suspect_of(request)->crashes_count = CRASHES_PER_CULPRIT;
    if (object != NULL)
        suspect_of(object)->crashes_count++;
    (void)save();
    print(what);
    print(object != NULL ? object->key : request->key);
    print("\n");
}

/* Blames no object, because the one in the trail is only the latest of many. */
static void record_stall(void)
{
    if (atomic_flag_test_and_set(&crashes.recorded))
        return;
    crashes.table.stall_wall_s = time(NULL);
    (void)save();
    print("shoal: the agent's event loop stalled; aborting so that the agent is restarted\n");
}

/* Passes the signal to its previous handler, so that core dumps and sanitizers still work. */
static void on_fatal_signal(int number, siginfo_t *info, void *context)
{
    static const char what[] = "shoal: the agent crashed while processing ";
    mapped_exit_if_unreadable(info);
    bool is_fault = info->si_code > 0;
    bool counts = getpid() == crashes.pid && (is_fault || info->si_pid == crashes.pid);
    if (counts && worker_subject == &crashes_state_file) {
        print("shoal: restarting, because an access to state.mdb crashed; it may be damaged\n");
        agent_restart_now();
    }
    if (counts && gettid() == crashes.loop_tid)
        record(trail_innermost(crashes.trail), trail_request(crashes.trail), what);
    else if (counts)
        record(worker_subject, NULL, what);
    for (size_t i = 0; i < FATAL_SIGNALS_COUNT; i++)
        if (fatal_signals[i] == number)
            sigaction(number, &crashes.previous[i], NULL);
    /* A fault other than SIGTRAP recurs by itself when the handler returns. */
    if (!is_fault || number == SIGTRAP)
        (void)raise(number);
}

/* ---- The watchdog */

static uint64_t loop_cpu_ms(void)
{
    clockid_t clock;
    struct timespec time;
    ASSERT(pthread_getcpuclockid(crashes.loop_thread, &clock) == 0);
    ASSERT(clock_gettime(clock, &time) == 0);
    return (uint64_t)time.tv_sec * 1000 + (uint64_t)time.tv_nsec / 1000000;
}

/* Returns the state of a thread as in proc(5), or '?'. */
static char thread_state(const char *tid)
{
    char text[256];
    TEXT_FORMAT(text, "/proc/self/task/%.20s/stat", tid);
    int fd = open(text, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return '?';
    ssize_t size_bytes = read(fd, text, sizeof(text) - 1);
    close(fd);
    text[size_bytes > 0 ? size_bytes : 0] = '\0';
    const char *name_end = strrchr(text, ')');
    return name_end != NULL && name_end[1] == ' ' ? name_end[2] : (char)'?';
}

/* Returns true if a thread other than the caller is runnable or waits for a disk. Avoids
 * opendir(3), because the event loop's thread may hold the allocator's lock. */
static bool other_thread_works(void)
{
    alignas(struct dirent64) char entries[2048];
    char self[24];
    bool works = false;
    TEXT_FORMAT(self, "%d", (int)gettid());
    int fd = open("/proc/self/task", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return false;
    for (ssize_t size_bytes; !works && (size_bytes = getdents64(fd, entries, sizeof(entries))) > 0;)
        for (ssize_t at = 0; at < size_bytes && !works;) {
            unsigned short entry_bytes;
            const char *name = entries + at + offsetof(struct dirent64, d_name);
            memcpy(&entry_bytes, entries + at + offsetof(struct dirent64, d_reclen),
                   sizeof(entry_bytes));
            works = name[0] != '.' && !string_equal(name, self) &&
                    strchr("RD", thread_state(name)) != NULL;
            at += entry_bytes;
        }
    close(fd);
    return works;
}

/* Returns true if the event loop's thread is in interruptible sleep. That does not count while it
 * may be waiting for a thread that a slow disk or a busy host holds up. */
static bool loop_is_blocked(void)
{
    char tid[24];
    TEXT_FORMAT(tid, "%d", (int)crashes.loop_tid);
    return thread_state(tid) == 'S' && !other_thread_works();
}

/* The watchdog's observations while the event loop processes one object, or one iteration. */
struct watched_span {
    uint64_t number; /* 0 if there is none. */
    uint64_t cpu_ms, busy_ms;
    uint32_t blocked_checks;
};

/* One check counts at most one interval, because the CPU clock can jump when a paused
 * virtual machine resumes. */
static bool span_hangs(struct watched_span *span, uint64_t number, uint32_t busy_checks)
{
    const uint64_t interval_ms = crashes.limits.check_every_ms, cpu_ms = loop_cpu_ms();
    if (number == 0 || number != span->number) {
        *span = (struct watched_span){.number = number, .cpu_ms = cpu_ms};
        return false;
    }
    span->busy_ms += cpu_ms - span->cpu_ms < interval_ms ? cpu_ms - span->cpu_ms : interval_ms;
    span->cpu_ms = cpu_ms;
    span->blocked_checks = loop_is_blocked() ? span->blocked_checks + 1 : 0;
    return span->blocked_checks >= crashes.limits.blocked_checks ||
           span->busy_ms >= busy_checks * interval_ms;
}

static uint64_t current_visit(void)
{
    return __atomic_load_n(&crashes.trail->depth, __ATOMIC_RELAXED) > 0
               ? __atomic_load_n(&crashes.trail->visits_count, __ATOMIC_RELAXED)
               : 0;
}

/* The watchdog thread. Blames a hang on the outermost object being processed, because an infinite
 * loop may keep entering and leaving inner ones. */
static void *watch(void *unused)
{
    const struct crashes_limits *limits = &crashes.limits;
    struct watched_span visit = {.number = 0}, iteration = {.number = 0};
    uv_mutex_lock(&crashes.lock);
    while (!crashes.closing) {
        (void)uv_cond_timedwait(&crashes.woken, &crashes.lock,
                                limits->check_every_ms * UINT64_C(1000000));
        const bool visit_hangs = span_hangs(&visit, current_visit(), limits->busy_checks);
        const bool iteration_hangs =
            span_hangs(&iteration, crashes.is_pinging ? crashes.pongs_count + 1 : 0,
                       limits->iteration_busy_checks);
        if (crashes.is_pinging)
            uv_async_send(&crashes.ping);
        if (!visit_hangs && !iteration_hangs)
            continue;
        /* A sleep within an object is that object's, even if the iteration began earlier. */
        if (visit_hangs || visit.blocked_checks > 0)
            record(trail_outermost(crashes.trail), trail_request(crashes.trail),
                   "shoal: the agent hung while processing ");
        record_stall();
        (void)pthread_kill(crashes.loop_thread, SIGABRT);
    }
    uv_mutex_unlock(&crashes.lock);
    return NULL;
}

static void on_watchdog_ping(uv_async_t *ping)
{
    crashes.pongs_count++;
}

static void set_pinging(bool is_pinging)
{
    uv_mutex_lock(&crashes.lock);
    crashes.is_pinging = is_pinging;
    uv_mutex_unlock(&crashes.lock);
}

void crashes_run_loop(uv_loop_t *loop)
{
    if (crashes.trail == NULL) {
        uv_run(loop, UV_RUN_DEFAULT);
        return;
    }
    ASSERT(uv_async_init(loop, &crashes.ping, on_watchdog_ping) == 0);
    uv_unref((uv_handle_t *)&crashes.ping);
    set_pinging(true);
    uv_run(loop, UV_RUN_DEFAULT);
    set_pinging(false);
    uv_close((uv_handle_t *)&crashes.ping, NULL);
}

int64_t crashes_last_stall_wall_s(void)
{
    return crashes.trail != NULL ? crashes.table.stall_wall_s : 0;
}

/* ---- Opening and closing */

/* Loads the crash file and rewrites it to allocate its space, so that the signal handler can update
 * it even on a full disk. */
static int load(const char *data_dir, struct error *error)
{
    char path[PATH_MAX];
    struct table *table = &crashes.table;
    TEXT_FORMAT(path, "%s/" FILE_NAME, data_dir);
    crashes.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (crashes.fd < 0)
        return error_set_errno(error, errno, "cannot open %s", path);
    if (pread(crashes.fd, table, sizeof(*table), 0) != (ssize_t)sizeof(*table) ||
        table->magic != FILE_MAGIC)
        *table = (struct table){.magic = FILE_MAGIC};
    for (size_t i = 0; i < SUSPECTS_MAX; i++)
        table->suspects[i].subject.key[TRAIL_KEY_BYTES - 1] = '\0';
    errno = ENOSPC; /* A short write does not set errno, so default to ENOSPC. */
    if (save())
        return 0;
    error_set_errno(error, errno, "cannot write %s", path);
    close(crashes.fd);
    return -1;
}

static void stack_install(stack_t *ret_stack, stack_t *ret_previous)
{
    *ret_stack =
        (stack_t){.ss_sp = mem_realloc(NULL, 1, SIGNAL_STACK_BYTES), .ss_size = SIGNAL_STACK_BYTES};
    ASSERT(sigaltstack(ret_stack, ret_previous) == 0);
}

static void stack_remove(stack_t *stack, const stack_t *previous)
{
    ASSERT(sigaltstack(previous, NULL) == 0);
    mem_free(stack->ss_sp);
}

int crashes_open(const char *data_dir, const struct trail *trail, struct crashes_limits limits,
                 struct error *error)
{
    const struct sigaction action = {.sa_sigaction = on_fatal_signal,
                                     .sa_flags = SA_SIGINFO | SA_ONSTACK};
    ASSERT(crashes.trail == NULL);
    if (load(data_dir, error) < 0)
        return -1;
    crashes.trail = trail;
    crashes.limits = limits;
    crashes.pid = getpid();
    crashes.loop_thread = pthread_self();
    crashes.loop_tid = gettid();
    crashes.closing = false;
    stack_install(&crashes.stack, &crashes.previous_stack);
    for (size_t i = 0; i < FATAL_SIGNALS_COUNT; i++)
        ASSERT(sigaction(fatal_signals[i], &action, &crashes.previous[i]) == 0);
    ASSERT(uv_mutex_init(&crashes.lock) == 0 && uv_cond_init(&crashes.woken) == 0);
    ASSERT(thread_start(&crashes.watchdog, 0, watch, NULL, &ERROR_INIT) == 0);
    return 0;
}

void crashes_close(void)
{
    if (crashes.trail == NULL)
        return;
    uv_mutex_lock(&crashes.lock);
    crashes.closing = true;
    uv_cond_signal(&crashes.woken);
    uv_mutex_unlock(&crashes.lock);
    pthread_join(crashes.watchdog, NULL);
    uv_cond_destroy(&crashes.woken);
    uv_mutex_destroy(&crashes.lock);
    for (size_t i = 0; i < FATAL_SIGNALS_COUNT; i++)
        sigaction(fatal_signals[i], &crashes.previous[i], NULL);
    stack_remove(&crashes.stack, &crashes.previous_stack);
    close(crashes.fd);
    crashes.trail = NULL;
}

/* ---- Culprits */

void crashes_each_culprit(void (*visit)(void *context, const struct trail_subject *culprit),
                          void *context)
{
    for (size_t i = 0; i < SUSPECTS_MAX && crashes.trail != NULL; i++)
        if (crashes.table.suspects[i].crashes_count >= CRASHES_PER_CULPRIT)
            visit(context, &crashes.table.suspects[i].subject);
}

void crashes_forget_culprits(void)
{
    if (crashes.trail == NULL)
        return;
    for (size_t i = 0; i < SUSPECTS_MAX; i++)
        if (crashes.table.suspects[i].crashes_count >= CRASHES_PER_CULPRIT)
            crashes.table.suspects[i] = (struct suspect){.crashes_count = 0};
    (void)save();
}

/* ---- Worker threads */

void crashes_capture(struct trail_subject *ret_subject)
{
    const struct trail_subject *subject =
        crashes.trail != NULL ? trail_innermost(crashes.trail) : NULL;
    *ret_subject = subject != NULL ? *subject : (struct trail_subject){.key = ""};
}

void crashes_run(const struct trail_subject *subject, void (*run)(void *context), void *context)
{
    stack_t stack, previous_stack;
    sigset_t fatal, previous_mask;
    sigemptyset(&fatal);
    for (size_t i = 0; i < FATAL_SIGNALS_COUNT; i++)
        sigaddset(&fatal, fatal_signals[i]);
    pthread_sigmask(SIG_UNBLOCK, &fatal,
                    &previous_mask); /* A blocked signal would bypass the handler. */
    stack_install(&stack, &previous_stack);
    worker_subject = subject->key[0] != '\0' ? subject : NULL;
    run(context);
    worker_subject = NULL;
    stack_remove(&stack, &previous_stack);
    pthread_sigmask(SIG_SETMASK, &previous_mask, NULL);
}

/* Shrinks a failing run by delta debugging (Zeller and Hildebrandt 2002) over its options, which
 * determine everything else. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/text.h"
#include "os/file.h"
#include "tests/sim/src/sim.h"

#define RUNS_MAX 200
/* Seeds to try for each smaller set of options. One is not enough, because changing the options
 * changes the random choices. */
#define SEEDS_EACH 3

static void died(struct sim_result *result, int status)
{
    *result = (struct sim_result){.broken = true};
    TEXT_FORMAT(result->invariant, "an assertion failed in the core (%s %d; see the message above)",
                WIFSIGNALED(status) ? "signal" : "exit status",
                WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
}

static bool read_whole(int fd, void *data, size_t size_bytes)
{
    return fd_read_full(fd, data, size_bytes) == (ssize_t)size_bytes;
}

void sim_run_in_child(const struct sim_options *options, struct sim_result *ret_result)
{
    int ends[2];
    int status = 0;
    (void)fflush(NULL);
    pid_t child = pipe(ends) == 0 ? fork() : -1;
    if (child < 0) { /* Cannot fork, so run in this process. */
        sim_run(options, ret_result);
        return;
    }
    if (child == 0) {
        close(ends[0]);
        sim_run(options, ret_result);
        (void)fflush(NULL);
        /* One write(2) is enough, because the pipe blocks and no signal is handled. */
        ssize_t written = write(ends[1], ret_result, sizeof(*ret_result));
        _exit(written == (ssize_t)sizeof(*ret_result) ? 0 : 1);
    }
    close(ends[1]);
    bool whole = read_whole(ends[0], ret_result, sizeof(*ret_result));
    close(ends[0]);
    while (waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    if (!whole || status != 0)
        died(ret_result, status);
}

struct search {
    struct sim_options best;
    struct sim_result result;
    uint32_t runs;
};

/* Returns the length of the part that identifies a violation: "invariant N", or else the text
 * before the first digit or colon. */
static size_t kind_bytes(const char *violation)
{
    static const char numbered[] = "invariant";
    bool is_numbered = string_has_prefix(violation, numbered);
    return strcspn(violation, is_numbered ? ":" : ":0123456789");
}

bool sim_same_kind(const char *a, const char *b)
{
    return kind_bytes(a) == kind_bytes(b) && strncmp(a, b, kind_bytes(a)) == 0;
}

static bool attempt(struct search *search, struct sim_options options)
{
    for (uint64_t i = 0; i < SEEDS_EACH && search->runs < RUNS_MAX; i++, search->runs++) {
        struct sim_result result;
        sim_run_in_child(&options, &result);
        if (result.broken && sim_same_kind(result.invariant, search->result.invariant)) {
            search->best = options;
            search->result = result;
            search->runs++;
            return true;
        }
        options.seed++;
    }
    return false;
}

static bool drop_faults(struct search *search)
{
    bool any = false;
    for (int i = 0; i < SIM_FAULTS_COUNT; i++) {
        struct sim_options options = search->best;
        options.faults &= ~(UINT32_C(1) << i);
        if (options.faults != search->best.faults)
            any = attempt(search, options) || any;
    }
    return any;
}

static bool halve(struct search *search, size_t offset, uint32_t least, uint32_t step)
{
    struct sim_options options = search->best;
    uint32_t number;
    memcpy(&number, (uint8_t *)&options + offset, sizeof(number));
    uint32_t half = number / 2 / step * step;
    if (half < least)
        half = least;
    if (half >= number)
        return false;
    memcpy((uint8_t *)&options + offset, &half, sizeof(half));
    return attempt(search, options);
}

void sim_shrink(struct sim_options *options, struct sim_result *result)
{
    struct search search = {.best = *options, .result = *result};
    ASSERT(result->broken);
    search.best.trace = false;
    bool progress = true;
    while (progress && search.runs < RUNS_MAX) {
        progress = halve(&search, offsetof(struct sim_options, nodes), 1, 1);
        progress =
            halve(&search, offsetof(struct sim_options, duration_ms), 5000, 1000) || progress;
        progress = halve(&search, offsetof(struct sim_options, writes_max), 0, 1) || progress;
        progress = drop_faults(&search) || progress;
    }
    search.best.trace = options->trace;
    *options = search.best;
    *result = search.result;
}

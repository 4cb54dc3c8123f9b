#include "volumecopy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "jobs.h"
#include "memberget.h"
#include "spec/canonical.h"
#include "spec/owner.h"
#include "tarball/tarball.h"
#include "volume/volume.h"

/* The node that has the data may still be ending a pod, or has yet to hear of the move. */
#define ATTEMPTS_MAX 50
#define ATTEMPT_MS   200
#define HEAD_MS_MAX  5000
/* A disk that is slow or a large file that is one hole. */
#define SILENCE_MS_MAX 60000

struct volumecopy {
    struct agent *agent;
    uint64_t from;
    char volume[SPEC_NAME_CHARS_MAX + 1];
    struct peer_target target; /* of the request */
    char *about;
    size_t about_bytes;
    atomic_bool cancelled;
    atomic_uint_fast64_t copied_bytes;
    struct error error;
    void (*done)(void *user, const struct error *error); /* NULL: nobody waits */
    void *user;
};

/* ---- in threads */

/* One reads what comes, the other makes files of it. */
struct unpacking {
    int in_fd;
    const char *path;
    char note[ERROR_MESSAGE_BYTES_MAX]; /* the first file that failed */
    struct error error;
    int result;
};

static void keep_note(void *user, const char *text)
{
    struct unpacking *unpacking = user;
    if (unpacking->note[0] == '\0')
        (void)snprintf(unpacking->note, sizeof(unpacking->note), "%s", text);
}

static void *unpack(void *context)
{
    struct unpacking *unpacking = context;
    const struct tarball_target target = {.path = unpacking->path,
                                          .all_links = true,
                                          .exact = true,
                                          .free_percent_min = VOLUME_FREE_PERCENT_MIN};
    const struct tarball_notes notes = {.user = unpacking, .say = keep_note};
    unpacking->result = tarball_unpack(unpacking->in_fd, &target, &notes, &unpacking->error);
    (void)close(unpacking->in_fd);
    return NULL;
}

static int write_all(int fd, struct bytes piece)
{
    while (piece.size_bytes > 0) {
        ssize_t count = write(fd, piece.data, piece.size_bytes);
        if (count < 0 && errno != EINTR)
            return -1;
        piece.data += count > 0 ? count : 0;
        piece.size_bytes -= count > 0 ? (size_t)count : 0;
    }
    return 0;
}

/* -1 with an error: the stream broke. Without one: the unpacker has had enough, and says why. */
static int feed(struct volumecopy *copy, struct http_exchange *exchange, int fd)
{
    struct bytes piece = {.data = NULL};
    do {
        if (http_read(exchange, &piece, &copy->error) < 0 || write_all(fd, piece) < 0)
            return -1;
        atomic_fetch_add(&copy->copied_bytes, piece.size_bytes);
    } while (piece.size_bytes > 0);
    return 0;
}

static int transfer(struct volumecopy *copy, struct http_exchange *exchange, const char *path)
{
    struct unpacking unpacking = {.path = path, .error = ERROR_INIT};
    pthread_t thread;
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) < 0)
        return error_set_errno(&copy->error, errno, "no pipe");
    unpacking.in_fd = fds[0];
    if (pthread_create(&thread, NULL, unpack, &unpacking) != 0) {
        (void)close(fds[0]);
        (void)close(fds[1]);
        return error_set(&copy->error, ERROR_UNAVAILABLE, "no thread");
    }
    int result = feed(copy, exchange, fds[1]);
    (void)close(fds[1]);
    (void)pthread_join(thread, NULL);
    if (copy->error.code != ERROR_NONE)
        return -1;
    if (unpacking.result < 0)
        return error_set(&copy->error, unpacking.error.code, "%s%s%s", unpacking.error.message,
                         unpacking.note[0] != '\0' ? ": " : "", unpacking.note);
    return result;
}

static int ask(struct volumecopy *copy, struct http_exchange **ret_exchange)
{
    for (int i = 0; i < ATTEMPTS_MAX && !atomic_load(&copy->cancelled); i++) {
        copy->error = ERROR_INIT;
        if (member_get(copy->agent->jobs, copy->from, &copy->target, HEAD_MS_MAX, &copy->cancelled,
                       ret_exchange, &copy->error) == 0)
            return 0;
        (void)usleep(ATTEMPT_MS * 1000);
    }
    return -1;
}

static void run(void *context)
{
    struct volumecopy *copy = context;
    const char *data_dir = copy->agent->options->data_dir;
    struct http_exchange *exchange = NULL;
    struct buf path = BUF_INIT;
    volume_forget_received(data_dir); /* of an agent that was killed */
    int result = ask(copy, &exchange);
    if (result == 0)
        result = volume_receive(data_dir, copy->volume, &path, &copy->error);
    if (result == 0) {
        http_set_silence(exchange, SILENCE_MS_MAX);
        result = transfer(copy, exchange, buf_text(&path));
    }
    http_end(exchange);
    if (result == 0)
        (void)volume_accept(data_dir, copy->volume,
                            (struct bytes){(const uint8_t *)copy->about, copy->about_bytes},
                            agent_now().wall_ms / 1000, &copy->error);
    volume_forget_received(data_dir);
    buf_fini(&path);
}

/* ---- on the loop */

static void free_copy(struct volumecopy *copy)
{
    mem_free(copy->about);
    peer_target_fini(&copy->target);
    mem_free(copy);
}

static void on_ended(void *context)
{
    struct volumecopy *copy = context;
    copy->agent->volume_copying = false;
    if (copy->done != NULL)
        copy->done(copy->user, copy->error.code != ERROR_NONE ? &copy->error : NULL);
    free_copy(copy);
}

int volumecopy_begin(void *context, const struct api_volume_copy *wanted,
                     void (*done)(void *user, const struct error *error), void *user,
                     void **ret_copy, struct error *error)
{
    struct agent *agent = context;
    char uid[SPEC_UID_TEXT_BYTES];
    bool tidying = agent->volumes_reviewing && !agent->volumes_tidied;
    if (agent->volume_copying || tidying || agent->closing)
        return error_set(error, ERROR_UNAVAILABLE, "node %s %s: try again", agent->name,
                         agent->volume_copying ? "gets another volume" : "has just started");
    struct volumecopy *copy = MEM_NEW(struct volumecopy);
    *copy = (struct volumecopy){
        .agent = agent, .from = wanted->from, .error = ERROR_INIT, .done = done, .user = user};
    (void)snprintf(copy->volume, sizeof(copy->volume), "%s", wanted->volume);
    char self[17];
    (void)snprintf(self, sizeof(self), "%016" PRIx64, agent->identity.id);
    copy->target = PEER_TARGET("/shoal/v1/volumes/data");
    peer_target_query(&copy->target, "claim", wanted->claim);
    peer_target_query(&copy->target, "to", self);
    json_t *about = json_pack("{s:s, s:s}", "claim", wanted->claim, "uid",
                              spec_uid_format(wanted->claim_uid, uid));
    copy->about = spec_dump_made(about, &copy->about_bytes);
    json_decref(about);
    agent->volume_copying = jobs_start(agent->jobs, run, on_ended, copy);
    if (!agent->volume_copying) {
        free_copy(copy);
        return error_set(error, ERROR_UNAVAILABLE, "node %s can start no thread", agent->name);
    }
    agent->volumes_tidied = true;
    *ret_copy = copy;
    return 0;
}

uint64_t volumecopy_bytes(void *context, void *handle)
{
    struct volumecopy *copy = handle;
    (void)context;
    return atomic_load(&copy->copied_bytes);
}

void volumecopy_cancel(void *context, void *handle)
{
    struct volumecopy *copy = handle;
    (void)context;
    atomic_store(&copy->cancelled, true);
    copy->done = NULL;
}

#include "src/cli/volumes/volume_read.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/percent.h"
#include "model/object/workspace.h"
#include "os/file.h"
#include "os/platform.h"
#include "os/thread.h"

struct download {
    volume_consumer *consume;
    void *user;
    int fds[2];
    int result;
    struct error error;
};

static void files_path(const struct volume_source *source, struct buf *path)
{
    percent_append(path, MODEL_VOLUME_FILES_PATH "?namespace=", source->namespace_name);
    percent_append(path, "&name=", source->pvc);
}

int volume_read_listing(const struct volume_source *source, json_t **ret_listing,
                        struct error *error)
{
    buf_auto_t path = BUF_INIT;
    files_path(source, &path);
    buf_append_text(&path, "&recursive=true");
    return client_get(source->client, buf_text(&path), ret_listing, error);
}

static void *run_consumer(void *user)
{
    struct download *download = user;
    download->result = download->consume(download->user, download->fds[0], &download->error);
    close(download->fds[0]);
    return NULL;
}

static bool feed_consumer(void *context, struct bytes data)
{
    const struct download *download = context;
    return fd_write_all(download->fds[1], data.data, data.size_bytes) == 0;
}

int volume_read_files(const struct volume_source *source, const char *path, const json_t *selection,
                      volume_consumer *consume, void *user, struct error *error)
{
    buf_auto_t target = BUF_INIT;
    struct download download = {.consume = consume, .user = user};
    struct client_response response;
    pthread_t thread;
    files_path(source, &target);
    percent_append(&target, "&format=tar&path=", path);
    if (pipe_open(download.fds) < 0)
        return error_set_errno(error, errno, "cannot create a pipe for copying files");
    signal(SIGPIPE, SIG_IGN); /* The consumer may fail before it has read everything. */
    ASSERT(thread_start(&thread, 0, run_consumer, &download, &ERROR_INIT) == 0);
    const struct client_request request = {
        .method = selection != NULL ? "POST" : "GET",
        .path = buf_text(&target),
        .content_type = selection != NULL ? "application/json" : NULL,
        .json = selection,
        .on_body = feed_consumer,
        .context = &download,
        .idle_timeout_ms = CLIENT_IDLE_TIMEOUT_NEVER, /* A checksum can take minutes. */
    };
    const int result = client_fetch(source->client, &request, &response, error);
    close(download.fds[1]);
    pthread_join(thread, NULL);
    if (result < 0)
        return -1;
    client_response_fini(&response);
    if (download.result < 0)
        *error = download.error;
    return download.result;
}

#include "src/cli/volumes/volume_read.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/percent.h"
#include "base/status/cause.h"
#include "model/object/workspace.h"
#include "os/file.h"
#include "os/platform.h"
#include "os/thread.h"
#include "tar/members.h"

#define INDEX_PATH      MODEL_WORKSPACE_STATE "/index"
#define INDEX_BYTES_MAX ((size_t)64 << 20) /* As much as a node reads. */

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

bool volume_read_is_unused(const struct error *error)
{
    return error->code == ERROR_NOT_FOUND || error->cause == CAUSE_VOLUME_NEEDS_POD;
}

/* ---- Single files */

static int end_single(void *user, const struct tar_member *member, struct error *error)
{
    return 0;
}

static int begin_index(void *user, const struct tar_member *member, int *ret_fd,
                       struct error *error)
{
    int *fd = user;
    if (*fd >= 0 || member->size_bytes > INDEX_BYTES_MAX)
        return error_set(error, ERROR_LIMIT, INDEX_PATH " is too large");
    *ret_fd = *fd = file_open_anonymous();
    return *fd < 0 ? error_set_errno(error, errno, "cannot create a temporary file") : 0;
}

static int consume_index(void *user, int in_fd, struct error *error)
{
    return tar_members_read(in_fd, &(struct tar_visitor){user, begin_index, end_single}, error);
}

int volume_read_index(const struct volume_source *source, json_t **ret_index, struct error *error)
{
    json_auto_t *selection = json_pack("{s:s}", INDEX_PATH, "");
    fd_auto_t fd = -1;
    if (volume_read_files(source, "", selection, consume_index, &fd, error) < 0)
        return -1;
    *ret_index = lseek(fd, 0, SEEK_SET) == 0 ? json_loadfd(fd, 0, NULL) : NULL;
    return 0;
}

/* The node sends the file only if it differs, so the failure merely ends a needless transfer. */
static int begin_other_version(void *user, const struct tar_member *member, int *ret_fd,
                               struct error *error)
{
    *(bool *)user = true;
    return error_set(error, ERROR_CONFLICT, "the file differs");
}

static int consume_other_version(void *user, int in_fd, struct error *error)
{
    return tar_members_read(in_fd, &(struct tar_visitor){user, begin_other_version, end_single},
                            error);
}

int volume_read_differs(const struct volume_source *source, const char *path, const char *checksum,
                        struct error *error)
{
    struct error failure = ERROR_INIT;
    json_auto_t *selection = json_pack("{s:s}", path, checksum);
    bool differs = false;
    if (volume_read_files(source, "", selection, consume_other_version, &differs, &failure) == 0 ||
        differs)
        return differs;
    *error = failure;
    return -1;
}

#include "src/agent/volumes/transfer/volume_files.h"

#include <errno.h>
#include <fcntl.h>

#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/object/workspace.h"
#include "os/file.h"
#include "src/agent/agent_internal.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/transfer/move_send.h"
#include "src/agent/volumes/transfer/volume_stream.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/files.h"
#include "volume/volume.h"

/* Each read has a thread, and its tenant decides how long it takes. */
#define READS_MAX               32
#define READS_PER_NAMESPACE_MAX 4

struct files_read {
    LIST_ENTRY(files_read) entry;
    char *namespace_name, *path;
    struct volume_files_request request;
    int volume_fd;
};

static int run_files_read(void *context, int out_fd, const atomic_bool *cancelled,
                          struct error *error)
{
    const struct files_read *read = context;
    return volume_files_write(read->volume_fd, &read->request, out_fd, cancelled, error);
}

static void free_files_read(void *context)
{
    struct files_read *read = context;
    LIST_REMOVE(read, entry);
    fd_close(read->volume_fd);
    json_decref(read->request.selection);
    mem_free(read->namespace_name);
    mem_free(read->path);
    mem_free(read);
}

static int admit_files_read(const struct agent *agent, const char *namespace_name,
                            struct error *error)
{
    const struct files_read *read = NULL;
    size_t count = 0, own_count = 0;
    LIST_FOREACH (read, &agent->volumes->files_reads, entry) {
        count++;
        own_count += string_equal(read->namespace_name, namespace_name);
    }
    return count < READS_MAX && own_count < READS_PER_NAMESPACE_MAX
               ? 0
               : error_set(error, ERROR_LIMIT, "node %s is busy reading other volumes",
                           agent->name);
}

static int open_volume_root(struct agent *agent, const char *pvc, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    struct bound_pvc bound;
    struct model_binding binding;
    if (pvc_find(agent, pvc, &bound) &&
        !volume_find(agent->options->data_dir, bound.binding.volume, &path) &&
        (bound.binding.is_external || pvc_find_volume(agent, bound.binding.volume) != NULL))
        return error_set_cause(error, ERROR_UNSUPPORTED, CAUSE_VOLUME_NEEDS_POD,
                               MODEL_VOLUME_NEEDS_POD);
    if (volume_send_check(agent, pvc, 0, 0, &binding, error) < 0)
        return -1;
    const int fd = open(buf_text(&path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 ? fd : error_set_errno(error, errno, "volume %s", binding.volume);
}

int volume_files_open(void *context, const struct api_volume_files *wanted,
                      void (*on_more)(void *user), void *user, void **ret_stream,
                      struct error *error)
{
    static const struct volume_producer producer = {.run = run_files_read, .free = free_files_read};
    struct agent *agent = context;
    if (admit_files_read(agent, wanted->namespace_name, error) < 0)
        return -1;
    struct files_read *read = MEM_NEW(struct files_read);
    LIST_INSERT_HEAD(&agent->volumes->files_reads, read, entry);
    read->namespace_name = mem_strdup(wanted->namespace_name);
    read->path = mem_strdup(wanted->path);
    read->request =
        (struct volume_files_request){.format = wanted->selection != NULL ? VOLUME_FILES_SELECTION
                                                : wanted->is_archive      ? VOLUME_FILES_TAR
                                                : wanted->is_recursive    ? VOLUME_FILES_LIST_TREE
                                                                          : VOLUME_FILES_LIST,
                                      .path = read->path,
                                      .records = wanted->is_bind_mount,
                                      .selection = json_deep_copy(wanted->selection)};
    read->volume_fd = open_volume_root(agent, wanted->pvc, error);
    if (read->volume_fd < 0 || volume_files_check(read->volume_fd, &read->request, error) < 0) {
        free_files_read(read);
        return -1;
    }
    return volume_stream_open(agent, &producer, read, on_more, user, ret_stream, error);
}

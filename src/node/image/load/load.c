/* Loads image archives from a descriptor or an upload. */
#include <errno.h>
#include <sys/socket.h>

#include "base/assert.h"
#include "base/memory.h"
#include "dirtree/dirtree.h"
#include "image/namespace.h"
#include "os/file.h"
#include "os/thread.h"
#include "src/node/image/files.h"
#include "src/node/image/store/store_internal.h"
#include "src/node/image/string_list.h"

void image_load_result_fini(struct image_load_result *result)
{
    image_strings_fini(&result->references);
    image_strings_fini(&result->warnings);
}

static void report(const struct plan *plan, struct image_strings *references)
{
    for (size_t i = 0; i < plan->count; i++) {
        const struct plan_image *image = &plan->items[i];
        for (size_t j = 0; j < image->references.count; j++)
            image_strings_add(references, image->references.items[j]);
        if (image->references.count == 0)
            image_strings_add(references, image->id);
    }
    image_strings_sort(references);
}

/* The archive is extracted into `bundle`, in the directory `dir_name` in tmp/. */
struct image_load {
    struct image_store *store;
    struct image_load_options options;
    char dir_name[48];
    struct bundle bundle;
    unsigned sync_failures_count; /* Of the store, when the load began. */
    int extract_result;
    struct error extract_error;
    /* For an upload: the thread that extracts, and its end of the socket. Otherwise `fd` is -1. */
    pthread_t thread;
    int fd;
};

static struct image_load *load_new(struct image_store *store,
                                   const struct image_load_options *options, struct error *error)
{
    struct image_load *load = MEM_NEW(struct image_load);
    *load = (struct image_load){.store = store, .options = store_options(options), .fd = -1};
    load->sync_failures_count = atomic_load(&store->sync_failures_count);
    store_tmp_name(store, "load", load->dir_name);
    int dir_fd = files_open_dir(store->tmp_fd, load->dir_name, 0700);
    if (dir_fd < 0) {
        error_set_errno(error, errno, "cannot create a directory in %s/tmp", store->root_path);
        mem_free(load);
        return NULL;
    }
    bundle_init(&load->bundle, dir_fd, &load->options.limits);
    return load;
}

static void load_free(struct image_load *load)
{
    fd_close(load->fd);
    fd_close(load->bundle.dir_fd);
    bundle_fini(&load->bundle);
    /* Any leftovers are removed when the store is next opened. */
    (void)dirtree_remove(load->store->tmp_fd, load->dir_name);
    mem_free(load);
}

static void extract(struct image_load *load, int fd)
{
    load->extract_result = bundle_add_archive(&load->bundle, fd, &load->options.limits,
                                              load->options.cancelled, &load->extract_error);
}

/* Returns a new set of the digests of the blobs that the images of a namespace have. */
static json_t *list_own_blobs(struct image_store *store, const char *namespace_name)
{
    char name[IMAGE_REFERENCE_BYTES_MAX];
    json_t *digests = json_object();
    pthread_mutex_lock(&store->slow);
    for (size_t i = 0; i < store->index.count; i++) {
        const struct index_image *image = &store->index.items[i];
        if (image_strings_contain(
                &image->references,
                image_namespace_name(namespace_name, image->manifest_digest, name)))
            for (size_t j = 0; j < image->blobs_count; j++)
                json_object_set_new(digests, image->blobs[j].digest, json_true());
    }
    pthread_mutex_unlock(&store->slow);
    return digests;
}

static int add_images(struct image_load *load, struct image_load_result *ret_result,
                      struct error *error)
{
    const struct image_load_options *options = &load->options;
    struct bundle *bundle = &load->bundle;
    struct image_load_result result = {.references = {.items = NULL}};
    struct plan plan = {.items = NULL};
    if (load->extract_result < 0) {
        *error = load->extract_error;
        return -1;
    }
    json_auto_t *own_blobs = options->namespace_name != NULL && !options->is_trusted
                                 ? list_own_blobs(load->store, options->namespace_name)
                                 : NULL;
    bundle->own_blobs = own_blobs;
    if (own_blobs != NULL &&
        bundle_apply_delta(bundle, load->store->blobs_fd, options->cancelled, error) < 0)
        return -1;
    int verdict = plan_create(bundle, options, &plan, &result.warnings, error);
    if (verdict == 0 && options->namespace_name != NULL)
        verdict = plan_assign_namespace(bundle, &plan, options, &result.references, error);
    if (verdict == 0)
        verdict = store_commit(load->store, bundle->dir_fd, bundle, &plan, options,
                               load->sync_failures_count, &result.warnings, error);
    if (verdict == 0 && options->namespace_name == NULL)
        report(&plan, &result.references);
    load_plan_fini(&plan);
    if (verdict == 0)
        *ret_result = result;
    else
        image_load_result_fini(&result);
    return verdict;
}

int image_store_load_fd(struct image_store *store, int fd, const struct image_load_options *options,
                        struct image_load_result *ret_result, struct error *error)
{
    struct image_load *load = load_new(store, options, error);
    if (load == NULL)
        return -1;
    extract(load, fd);
    int result = add_images(load, ret_result, error);
    load_free(load);
    return result;
}

/* ---- Uploads */

static void *extract_upload(void *context)
{
    struct image_load *load = context;
    extract(load, load->fd);
    /* The disk may be full, and the client may continue to send for a long time. */
    if (load->extract_result < 0)
        (void)dirtree_remove_contents(load->bundle.dir_fd, 0);
    /* Unlike shutdown(), this also wakes a writer that waits for space. */
    fd_close(load->fd);
    load->fd = -1;
    return NULL;
}

int image_load_begin(struct image_store *store, const struct image_load_options *options,
                     struct image_load **ret_load, int *ret_fd, struct error *error)
{
    int fds[2] = {-1, -1};
    struct image_load *load = load_new(store, options, error);
    if (load == NULL)
        return -1;
    int result = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0
                     ? error_set_errno(error, errno, "cannot create a socket pair")
                     : 0;
    load->fd = fds[1];
    if (result < 0 || thread_start(&load->thread, 0, extract_upload, load, error) < 0) {
        fd_close(fds[0]);
        load_free(load);
        return -1;
    }
    *ret_load = load;
    *ret_fd = fds[0];
    return 0;
}

int image_load_finish(struct image_load *load, struct image_load_result *ret_result,
                      struct error *error)
{
    ASSERT(pthread_join(load->thread, NULL) == 0);
    int result = add_images(load, ret_result, error);
    load_free(load);
    return result;
}

void image_load_abort(struct image_load *load)
{
    ASSERT(pthread_join(load->thread, NULL) == 0);
    load_free(load);
}

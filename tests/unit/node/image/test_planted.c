/* Replaces each of the store's workers with a hostile one, which must not get files of its choice
 * into the store or change anything outside its layer. tests/unit/node/worker tests the sandbox. */
#include <fcntl.h>
#include <unistd.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/source.h"
#include "src/node/image/load/bundle_internal.h"
#include "tests/unit/node/image/image_fixture.h"
#include "worker/worker.h"

/* Message types of decompress.c and layer_worker.c. */
enum { CHUNK = 1, SET_OPAQUE = 2, WARNING = 3, TOTALS = 5 };

static int send_other_tar(struct worker_task *task, struct error *error)
{
    static const char empty[1024];
    return worker_send(&task->channel, CHUNK, empty, sizeof(empty), error);
}

static int send_other_blob(struct worker_task *task, struct error *error)
{
    char name[96];
    blob_name("sha256:1111111111111111111111111111111111111111111111111111111111111111", name);
    (void)worker_send(&task->channel, BUNDLE_FILE, name, strlen(name), error);
    (void)worker_send(&task->channel, BUNDLE_DATA, "planted", 7, error);
    return worker_send(&task->channel, BUNDLE_DATA, NULL, 0, error);
}

static int mark_parent(struct worker_task *task, struct error *error)
{
    return worker_send(&task->channel, SET_OPAQUE, "..", 2, error);
}

static int mark_through_link(struct worker_task *task, struct error *error)
{
    (void)!symlinkat("../..", task->directory_fd, "link");
    return worker_send(&task->channel, SET_OPAQUE, "link/.", 6, error);
}

static int exceed_budget(struct worker_task *task, struct error *error)
{
    char data[4096];
    const uint64_t totals[] = {UINT64_MAX, 1, 0};
    while (read(task->input_fd, data, sizeof(data)) > 0)
        continue;
    return worker_send(&task->channel, TOTALS, totals, sizeof(totals), error);
}

static int crash(struct worker_task *task, struct error *error)
{
    (void)mkdirat(task->directory_fd, "half", 0755);
    _exit(0);
}

static int hang(struct worker_task *task, struct error *error)
{
    struct bytes never;
    return worker_receive(&task->channel, 0, &never, error);
}

static int hang_in_directory(struct worker_task *task, struct error *error)
{
    return hang(task, error);
}

static int chatter(struct worker_task *task, struct error *error)
{
    while (worker_send(&task->channel, WARNING, "", 0, error) == 0)
        continue;
    return -1;
}

#define PLANT(function, access)                                                                    \
    static const struct worker_kind function##_kind = {#function, access, NULL, function};         \
    WORKER_REGISTER(function##_kind)
PLANT(send_other_tar, WORKER_ACCESS_NONE)
PLANT(send_other_blob, WORKER_ACCESS_NONE)
PLANT(mark_parent, WORKER_ACCESS_DIRECTORY)
PLANT(mark_through_link, WORKER_ACCESS_DIRECTORY)
PLANT(exceed_budget, WORKER_ACCESS_DIRECTORY)
PLANT(crash, WORKER_ACCESS_DIRECTORY)
PLANT(hang, WORKER_ACCESS_NONE)
PLANT(hang_in_directory, WORKER_ACCESS_DIRECTORY)
PLANT(chatter, WORKER_ACCESS_DIRECTORY)

static const struct plant {
    const char *replaced;
    const struct worker_kind *kind;
    enum error_code code;
    const char *message;
} plants[] = {
    {"decompress", &send_other_tar_kind, ERROR_CORRUPT, "digest mismatch"},
    {"archive", &send_other_blob_kind, ERROR_CORRUPT, "digest mismatch"},
    {"unpack", &mark_parent_kind, ERROR_IO, "cannot mark a layer directory"},
    {"unpack", &mark_through_link_kind, ERROR_IO, "cannot mark a layer directory"},
    {"unpack", &exceed_budget_kind, ERROR_INTERNAL, "invalid message"},
    {"unpack", &crash_kind, ERROR_INTERNAL, "exited unexpectedly"},
};
static const struct plant stuck_plants[] = {
    {"decompress", &hang_kind, ERROR_DENIED, "canceled"},
    {"unpack", &hang_in_directory_kind, ERROR_DENIED, "canceled"},
    {"unpack", &chatter_kind, ERROR_DENIED, "canceled"},
    {"archive", &hang_kind, ERROR_DENIED, "canceled"}, /* Last, because a pull has none. */
};
static const struct plant *plant;
static struct image_progress progress;
static struct parcel parcel;
static struct made made;

int __real_worker_start(const struct worker_options *options, struct worker_process *ret_process,
                        struct error *error);
int __wrap_worker_start(const struct worker_options *options, struct worker_process *ret_process,
                        struct error *error);
int __wrap_worker_start(const struct worker_options *options, struct worker_process *ret_process,
                        struct error *error)
{
    struct worker_options changed = *options;
    if (string_equal(options->kind->name, plant->replaced)) {
        ck_assert_int_eq(options->kind->access, plant->kind->access);
        changed.kind = plant->kind;
    }
    int result = __real_worker_start(&changed, ret_process, error);
    if (changed.kind == plant->kind && plant->code == ERROR_DENIED)
        atomic_store(&progress.cancelled, true);
    return result;
}

START_TEST(a_hostile_worker_fails_the_load_and_leaves_nothing)
{
    struct image_load_result result;
    buf_auto_t layer = MAKE_TAR(FILE_OF("file", "genuine"));
    (void)oci_layout(
        &parcel, &(struct recipe){
                     .layers = &layer, .layers_count = 1, .pack = PACK_GZIP, .ref_name = "web:1"});
    buf_auto_t archive = parcel_tar(&parcel);
    struct image_store *store = fixture_store();
    plant = &plants[_i];
    expect_error(load_bytes(store, &archive, NULL, &result), plant->code, plant->message);
    expect_objects(0, 0);
    image_store_close(store);
    parcel_fini(&parcel);
}
END_TEST

/* The layer is larger than the buffers of the sockets. */
static void make_large_image(enum pack pack)
{
    const size_t size_bytes = (size_t)4 << 20;
    MEM_AUTO char *text = memset(mem_alloc(size_bytes + 1, 1), 'x', size_bytes);
    buf_auto_t layer = MAKE_TAR(FILE_OF("file", text));
    made = oci_layout(
        &parcel,
        &(struct recipe){.layers = &layer, .layers_count = 1, .pack = pack, .ref_name = "web:1"});
}

START_TEST(a_load_with_a_stuck_worker_can_be_canceled)
{
    const struct image_load_options options = {.cancelled = &progress.cancelled};
    struct image_load_result result;
    struct image_store *store = fixture_store();
    plant = &stuck_plants[_i];
    make_large_image(plant->kind == &hang_kind ? PACK_GZIP : PACK_PLAIN);
    buf_auto_t archive = parcel_tar(&parcel);
    expect_error(load_bytes(store, &archive, &options, &result), plant->code, plant->message);
    expect_objects(0, 0);
    image_store_close(store);
}
END_TEST

static const struct buf *blob_of(const char *digest)
{
    char name[96];
    blob_name(digest, name);
    return parcel_find(&parcel, name);
}

static int get_manifest(void *context, const struct image_reference *reference, struct buf *text,
                        struct error *error)
{
    buf_append(text, blob_of(made.manifest)->data, made.manifest_bytes);
    return 0;
}

static int get_blob(void *context, const struct image_reference *reference, const char *digest,
                    uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                    struct error *error)
{
    return sink->write(sink->context, blob_of(digest)->data, size_bytes, error);
}

START_TEST(a_pull_with_a_stuck_worker_can_be_canceled)
{
    const struct image_source source = {.manifest = get_manifest, .blob = get_blob};
    char digest[IMAGE_DIGEST_BYTES_MAX];
    struct image_store *store = fixture_store();
    plant = &stuck_plants[_i];
    make_large_image(plant->kind == &hang_kind ? PACK_GZIP : PACK_PLAIN);
    expect_error(image_store_pull(store, "web:1", &source, NULL, &progress, digest, &fixture_error),
                 plant->code, plant->message);
    expect_objects(0, 0);
    image_store_close(store);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("planted");
    tcase_add_loop_test(cases, a_hostile_worker_fails_the_load_and_leaves_nothing, 0,
                        ARRAY_LENGTH(plants));
    tcase_add_loop_test(cases, a_load_with_a_stuck_worker_can_be_canceled, 0,
                        ARRAY_LENGTH(stuck_plants));
    tcase_add_loop_test(cases, a_pull_with_a_stuck_worker_can_be_canceled, 0,
                        ARRAY_LENGTH(stuck_plants) - 1);
    return fixture_run(cases, "node/image/planted");
}

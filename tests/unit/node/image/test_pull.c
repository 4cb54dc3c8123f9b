/* Tests pulls from sources that work, disconnect or send wrong data. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/architecture.h"
#include "base/array.h"
#include "base/text.h"
#include "image/repair.h"
#include "tests/lib/fake_clock.h"
#include "tests/unit/node/image/image_fixture.h"

#define NAME "registry.lan:5000/web:1"

/* How the source misbehaves for the blob `fault_digest`, `faults_left` times. */
enum fault {
    FAULT_NONE,
    FAULT_BREAKS,  /* Disconnects after half of the requested bytes. */
    FAULT_LIES,    /* Changes one byte. */
    FAULT_TALKS,   /* Sends more than announced. */
    FAULT_REJECTS, /* Responds like a 404. */
};

static struct {
    struct parcel parcel;
    struct made made;
    const char *manifest; /* The digest that the tag resolves to. */
    enum fault fault;
    char fault_digest[IMAGE_DIGEST_BYTES_MAX];
    int faults_left;
    pthread_mutex_t lock;
    uint64_t sent_bytes; /* Counts layers and configurations. */
    int requests_count;
} registry = {.lock = PTHREAD_MUTEX_INITIALIZER};

static const struct buf *find_blob(const char *digest)
{
    char name[96];
    blob_name(digest, name);
    return parcel_find(&registry.parcel, name);
}

static int get_manifest(void *context, const struct image_reference *reference, struct buf *text,
                        struct error *error)
{
    const struct buf *found =
        find_blob(reference->digest[0] != '\0' ? reference->digest : registry.manifest);
    if (found == NULL)
        return error_set(error, ERROR_NOT_FOUND, "no such manifest");
    buf_append(text, found->data, found->size_bytes);
    return 0;
}

static enum fault next_fault(const char *digest)
{
    pthread_mutex_lock(&registry.lock);
    registry.requests_count++;
    bool faulty = string_equal(digest, registry.fault_digest) && registry.faults_left > 0;
    registry.faults_left -= faulty;
    pthread_mutex_unlock(&registry.lock);
    return faulty ? registry.fault : FAULT_NONE;
}

static int get_blob(void *context, const struct image_reference *reference, const char *digest,
                    uint64_t announced_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                    struct error *error)
{
    enum fault fault = next_fault(digest);
    const struct buf *blob = find_blob(digest);
    if (blob == NULL || fault == FAULT_REJECTS)
        return error_set(error, ERROR_NOT_FOUND, "no such blob");
    ck_assert_uint_lt(offset_bytes, blob->size_bytes);
    struct buf response = BUF_INIT;
    buf_append(&response, blob->data + offset_bytes, blob->size_bytes - offset_bytes);
    if (fault == FAULT_BREAKS)
        response.size_bytes = response.size_bytes / 2 + 1;
    if (fault == FAULT_LIES)
        response.data[response.size_bytes / 2] ^= 1;
    if (fault == FAULT_TALKS)
        buf_append_byte(&response, 'x');
    int result = 0;
    for (size_t at = 0; result == 0 && at < response.size_bytes; at += 100) {
        size_t size_bytes = response.size_bytes - at < 100 ? response.size_bytes - at : 100;
        result = sink->write(sink->context, response.data + at, size_bytes, error);
        pthread_mutex_lock(&registry.lock);
        registry.sent_bytes += size_bytes;
        pthread_mutex_unlock(&registry.lock);
    }
    buf_fini(&response);
    if (result == 0 && fault == FAULT_BREAKS)
        return error_set(error, ERROR_UNAVAILABLE, "the connection broke");
    return result;
}

static bool doubt(void *context, const char *digest)
{
    ck_assert_str_eq(digest, registry.fault_digest);
    return true;
}

static const struct image_source source = {.manifest = get_manifest, .blob = get_blob};

static int pull(struct image_store *store, const char *name)
{
    struct image_progress progress = {.total_bytes = 0};
    char digest[IMAGE_DIGEST_BYTES_MAX];
    fixture_error = ERROR_INIT;
    int result = image_store_pull(store, name, &source, NULL, &progress, digest, &fixture_error);
    if (result == 0) {
        ck_assert_str_eq(digest, registry.manifest);
        ck_assert_uint_eq(progress.done_bytes, progress.total_bytes);
    }
    return result;
}

/* Publishes an image with three sizable layers, and points the tag at its manifest. */
static void publish(enum pack pack)
{
    char *text = mem_alloc(20001, 1);
    for (int i = 0; i < 20000; i++)
        text[i] = (char)('a' + (i * i / 7) % 26);
    struct buf layers[] = {MAKE_TAR(FILE_OF("a", text)),
                           MAKE_TAR(FILE_OF("b", text), FILE_OF("a", "upper")),
                           MAKE_TAR(DIRECTORY("etc"), FILE_OF("etc/os", text))};
    const struct recipe recipe = {
        .layers = layers, .layers_count = ARRAY_LENGTH(layers), .pack = pack};
    parcel_fini(&registry.parcel);
    registry.parcel = (struct parcel){.count = 0};
    registry.made = oci_add(&registry.parcel, &recipe);
    registry.manifest = registry.made.manifest;
    registry.fault = FAULT_NONE;
    registry.faults_left = 0;
    registry.sent_bytes = 0;
    registry.requests_count = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(layers); i++)
        buf_fini(&layers[i]);
    mem_free(text);
}

static void set_fault(enum fault fault, const char *digest, int count)
{
    registry.fault = fault;
    TEXT_COPY(registry.fault_digest, digest);
    registry.faults_left = count;
}

/* What the source has been asked to authorize. */
static struct {
    bool reuses, denies;
    atomic_int stored_count, received_count;
} guard;

static bool guard_reuse(void *context, const char *digest, const char *diff_id)
{
    return guard.reuses;
}

static int guard_blob(void *context, const struct image_reference *reference,
                      const struct image_verified_blob *blob, struct error *error)
{
    atomic_fetch_add(blob->is_received ? &guard.received_count : &guard.stored_count, 1);
    return guard.denies && blob->diff_id != NULL ? error_set(error, ERROR_DENIED, "unproven") : 0;
}

static int pull_guarded(struct image_store *store, const char *name)
{
    struct image_source guarded = source;
    struct image_progress progress = {.total_bytes = 0};
    char digest[IMAGE_DIGEST_BYTES_MAX];
    guarded.may_reuse = guard_reuse;
    guarded.authorize = guard_blob;
    guard.stored_count = guard.received_count = 0;
    return image_store_pull(store, name, &guarded, NULL, &progress, digest, &fixture_error);
}

START_TEST(the_source_decides_which_stored_blobs_an_image_gets)
{
    struct image_store *store = fixture_store();
    struct image_strings users = {.items = NULL};
    struct image *image = NULL;
    publish(PACK_GZIP);
    ck_assert_int_eq(pull_guarded(store, NAME), 0);
    ck_assert(guard.received_count == 4 && guard.stored_count == 0);
    ck_assert_int_eq(pull_guarded(store, "other.lan/copy:1"), 0);
    ck_assert(guard.received_count == 0 && guard.stored_count == 4);
    guard.denies = true;
    ck_assert_int_eq(pull_guarded(store, "other.lan/copy:2"), -1);
    ck_assert_int_eq(image_store_find(store, "other.lan/copy:2", &image, &fixture_error), -1);
    guard.reuses = true;
    ck_assert_int_eq(pull_guarded(store, "other.lan/copy:2"), 0);
    ck_assert_int_eq(guard.stored_count, 1); /* The configuration. */
    image_store_list_users(store, registry.made.config, registry.made.config, &users);
    ck_assert_uint_eq(users.count, 0);
    image_store_list_users(store, registry.made.config, NULL, &users);
    ck_assert_uint_eq(users.count, 1);
    image_strings_fini(&users);
    image_store_close(store);
}
END_TEST

enum { ROT, REMOVED, ADDED, MODE, ROT_IN_BLOB_TOO, OPAQUE_IN_COPY, LAYER_DAMAGES_COUNT };

static void rot(const char *path)
{
    struct stat before;
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    ck_assert(fstat(fd, &before) == 0 && pwrite(fd, "!", 1, before.st_size / 2) == 1);
    ck_assert_int_eq(futimens(fd, (struct timespec[]){before.st_atim, before.st_mtim}), 0);
    close(fd);
}

static bool passes_check(struct image_store *store, bool checks)
{
    struct image_reference reference;
    struct image_known known;
    struct image_strings checked = {.items = NULL};
    ck_assert_int_eq(image_reference_parse(NAME, &reference, &fixture_error), 0);
    if (checks)
        image_store_check(store, &reference, IMAGE_CHECK_ALL, &checked, NULL);
    image_strings_fini(&checked);
    return image_store_has_layers(store, &reference, &known);
}

START_TEST(a_damaged_layer_is_replaced)
{
    struct image_store *store = fixture_store();
    struct image_progress progress = {.total_bytes = 0};
    char blob[128];
    publish((enum pack)0);
    ck_assert_int_eq(pull(store, NAME), 0);
    struct image *image = must_find(store, NAME);
    ck_assert_int_eq(image_store_pin(store, "pod", image->id, &fixture_error), 0);
    ck_assert_int_eq(chdir(image->lowerdirs.items[0]), 0); /* Like the mount of a running pod. */
    TEXT_FORMAT(blob, "../../../blobs/sha256/%s", registry.made.layer_blob + 7);
    if (_i == ROT || _i == ROT_IN_BLOB_TOO)
        rot("etc/os");
    if (_i == ROT_IN_BLOB_TOO)
        rot(blob);
    ck_assert(_i != REMOVED || unlink("etc/os") == 0);
    ck_assert(_i != ADDED || mkdir("etc/new", 0755) == 0);
    ck_assert(_i != MODE || chmod("etc/os", 0600) == 0);
    if (_i == OPAQUE_IN_COPY) {
        image_store_close(store);
        /* Only the host's root may set that attribute. */
        ck_assert(setxattr("etc", "trusted.overlay.opaque", "y", 1, 0) == 0 ||
                  chmod("etc", 0700) == 0);
        ck_assert_int_eq(system("cp ../layer.json ../copy && mv ../copy ../layer.json"), 0);
        store = fixture_store();
    }
    ck_assert(!passes_check(store, _i != OPAQUE_IN_COPY));
    ck_assert_int_eq(image_store_repair(store, registry.manifest, &progress, &fixture_error),
                     _i == ROT_IN_BLOB_TOO ? -1 : 0);
    ck_assert(_i != ROT_IN_BLOB_TOO || pull(store, NAME) == 0);
    ck_assert(passes_check(store, true));
    ck_assert(image_store_gc(store, NULL, &fixture_error) == 0 && access("etc", F_OK) == 0);
    ck_assert_int_eq(chdir(image->lowerdirs.items[0]), 0);
    char *text = read_text("etc/os");
    ck_assert_ptr_null(strchr(text, '!'));
    free(text);
    image_free(image);
    image_store_close(store);
}
END_TEST

static struct stat unreadable;
static int read_errnum;

ssize_t __real_fd_read_full(int fd, void *data, size_t size_bytes);
ssize_t __wrap_fd_read_full(int fd, void *data, size_t size_bytes);
ssize_t __wrap_fd_read_full(int fd, void *data, size_t size_bytes)
{
    struct stat status;
    if (read_errnum == 0 || fstat(fd, &status) < 0 || status.st_ino != unreadable.st_ino)
        return __real_fd_read_full(fd, data, size_bytes);
    errno = read_errnum;
    read_errnum = 0;
    return -1;
}

START_TEST(only_an_error_of_the_disk_condemns_a_blob)
{
    struct image_store *store = fixture_store();
    struct image_progress progress = {.total_bytes = 0};
    publish((enum pack)0);
    ck_assert_int_eq(pull(store, NAME), 0);
    rot(fixture_path("store/layers/%s/fs/etc/os", registry.made.diff_id + 7));
    ck_assert(!passes_check(store, true));
    ck_assert_int_eq(
        stat(fixture_path("store/blobs/sha256/%s", registry.made.layer_blob + 7), &unreadable), 0);
    read_errnum = _i == 0 ? ENOMEM : EIO;
    ck_assert_int_eq(image_store_repair(store, registry.manifest, &progress, &fixture_error), -_i);
    ck_assert_int_eq(read_errnum, 0);
    image_store_close(store);
}
END_TEST

START_TEST(an_image_is_pulled_with_every_compression)
{
    struct image_store *store = fixture_store();
    publish((enum pack)_i);
    ck_assert_msg(pull(store, NAME) == 0, "%s", fixture_error.message);
    struct image *image = must_find(store, NAME);
    ck_assert_str_eq(image->id, registry.made.config);
    ck_assert_uint_eq(image->lowerdirs.count, 3);
    ck_assert(image->is_pulled);
    char path[600];
    TEXT_FORMAT(path, "%s/a", image->lowerdirs.items[1]);
    char *text = read_text(path);
    ck_assert_str_eq(text, "upper");
    free(text);
    image_free(image);
    expect_objects(5, 3);
    /* For a known image, only the manifest is requested. */
    int before_count = registry.requests_count;
    ck_assert_int_eq(pull(store, "registry.lan:5000/web:2"), 0);
    ck_assert_int_eq(registry.requests_count, before_count);
    image_free(must_find(store, NAME));
    image_store_close(store);
}
END_TEST

static int refuse(void *context, const char *id, struct error *error)
{
    return error_set(error, ERROR_DENIED, "%s", id);
}

START_TEST(a_new_image_is_announced_before_it_is_visible)
{
    struct image_store *store = fixture_store();
    const struct image_load_options options = {.before_add = refuse};
    struct image_progress progress = {.total_bytes = 0};
    struct image *image = NULL;
    struct error error = ERROR_INIT;
    char digest[IMAGE_DIGEST_BYTES_MAX];
    publish(PACK_GZIP);
    ck_assert_int_eq(image_store_pull(store, NAME, &source, &options, &progress, digest, &error),
                     -1);
    ck_assert_str_eq(error.message, registry.made.config);
    ck_assert_int_eq(image_store_find(store, NAME, &image, &error), -1);
    ck_assert_int_eq(pull(store, NAME), 0);
    ck_assert_int_eq(image_store_pull(store, NAME, &source, &options, &progress, digest, &error),
                     0);
    image_store_close(store);
}
END_TEST

/* Nodes with a different architecture use the index to find their image. */
static void expect_index(struct image_store *store, const char *digest)
{
    struct image_reference reference;
    struct image_known known;
    ck_assert_int_eq(image_reference_parse(NAME, &reference, &fixture_error), 0);
    ck_assert(image_store_has(store, &reference, &known));
    ck_assert_str_eq(known.index_digest, digest);
    ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
    ck_assert_int_eq(image_store_blob(store, digest, NULL), IMAGE_BLOB_COMPLETE);
}

START_TEST(an_index_selects_the_local_platform)
{
    struct image_store *store = fixture_store();
    struct buf index = BUF_INIT;
    char digest[IMAGE_DIGEST_BYTES_MAX];
    char name[96];
    publish(PACK_GZIP);
    for (int other_only = 0; other_only < 2; other_only++) {
        buf_clear(&index);
        buf_printf(&index,
                   "{\"schemaVersion\":2,\"manifests\":[{\"mediaType\":"
                   "\"application/vnd.oci.image.manifest.v1+json\",\"digest\":\"sha256:%064d\","
                   "\"size\":7,\"platform\":{\"os\":\"linux\",\"architecture\":\"s390x\"}}",
                   0);
        if (!other_only)
            buf_printf(&index,
                       ",{\"mediaType\":\"application/vnd.oci.image.manifest.v1+json\",\"digest\":"
                       "\"%s\",\"size\":%zu,\"platform\":{\"os\":\"linux\",\"architecture\":"
                       "\"" ARCHITECTURE "\"}}",
                       registry.made.manifest, registry.made.manifest_bytes);
        buf_append_text(&index, "]}");
        digest_of(index.data, index.size_bytes, digest);
        blob_name(digest, name);
        parcel_add(&registry.parcel, name, index.data, index.size_bytes);
        registry.manifest = digest;
        if (other_only)
            expect_error(pull(store, "other:1"), ERROR_UNSUPPORTED, "linux/s390x");
        else
            ck_assert_msg(pull(store, NAME) == 0, "%s", fixture_error.message);
        if (!other_only)
            expect_index(store, digest);
    }
    struct image *image = must_find(store, NAME);
    ck_assert_str_eq(image->manifest_digest, registry.made.manifest);
    image_free(image);
    buf_fini(&index);
    image_store_close(store);
}
END_TEST

START_TEST(an_interrupted_download_resumes)
{
    fake_clock_skip_sleeps();
    struct image_store *store = fixture_store();
    publish(PACK_PLAIN);
    ck_assert_int_eq(pull(store, NAME), 0);
    uint64_t once_bytes = registry.sent_bytes;
    image_store_close(store);
    fixture_remove("store");
    store = fixture_store();
    registry.sent_bytes = 0;
    set_fault(FAULT_BREAKS, registry.made.layer_blob, 3);
    ck_assert_msg(pull(store, NAME) == 0, "%s", fixture_error.message);
    ck_assert_int_eq(registry.faults_left, 0);
    ck_assert_uint_eq(registry.sent_bytes, once_bytes);
    expect_objects(5, 3);
    image_store_close(store);
}
END_TEST

static const struct {
    enum fault fault;
    enum error_code code;
    const char *part;
} lies[] = {
    {FAULT_LIES, ERROR_CORRUPT, ""}, /* Either the digest check or unpacking fails. */
    {FAULT_TALKS, ERROR_CORRUPT, "longer than"},
    {FAULT_REJECTS, ERROR_NOT_FOUND, "no such blob"},
};

START_TEST(a_retry_succeeds_after_corrupt_data)
{
    fake_clock_skip_sleeps();
    for (int of_config = 0; of_config < 2; of_config++) {
        struct image_store *store = fixture_store();
        struct image *image = NULL;
        publish(of_config ? PACK_PLAIN : PACK_GZIP);
        set_fault(lies[_i].fault, of_config ? registry.made.config : registry.made.layer_blob, 1);
        expect_error(pull(store, NAME), lies[_i].code, lies[_i].part);
        ck_assert_int_eq(image_store_find(store, NAME, &image, &fixture_error), -1);
        ck_assert_msg(pull(store, NAME) == 0, "%s", fixture_error.message);
        image_free(must_find(store, NAME));
        expect_objects(5, 3);
        image_store_close(store);
        fixture_remove("store");
    }
}
END_TEST

START_TEST(partial_pulls_are_kept_and_can_be_cleaned)
{
    struct image_store *store = fixture_store();
    publish(PACK_GZIP);
    set_fault(FAULT_REJECTS, registry.made.layer_blob, 2);
    expect_error(pull(store, NAME), ERROR_NOT_FOUND, "");
    uint64_t before_bytes = registry.sent_bytes;
    expect_error(pull(store, NAME), ERROR_NOT_FOUND, "");
    /* Only the configuration is downloaded again. */
    ck_assert_uint_lt(registry.sent_bytes - before_bytes, 1000);
    ck_assert_int_gt(count_entries(fixture_path("store/layers")), 1);
    ck_assert_int_eq(image_store_clean(store, &fixture_error), 0);
    expect_objects(0, 0);
    ck_assert_int_eq(pull(store, NAME), 0);
    ck_assert_int_eq(image_store_clean(store, &fixture_error), 0);
    expect_objects(5, 3);
    image_store_close(store);
}
END_TEST

/* A power failure can damage the layers of an unfinished pull, because they are not yet synced. */
START_TEST(the_layers_of_an_unfinished_pull_are_unpacked_again_after_a_restart)
{
    struct image_store *store = fixture_store();
    publish(PACK_GZIP);
    set_fault(FAULT_REJECTS, registry.made.layer_blob, 1);
    expect_error(pull(store, NAME), ERROR_NOT_FOUND, "");
    expect_objects(2, 2);
    image_store_close(store);
    store = fixture_store();
    expect_objects(2, 0);
    registry.requests_count = 0;
    ck_assert_int_eq(pull(store, NAME), 0);
    ck_assert_int_eq(registry.requests_count, 2); /* The configuration and the last layer. */
    image_store_close(store);
    store = fixture_store();
    expect_objects(5, 3);
    image_store_close(store);
}
END_TEST

/* Like the kernel, reports a failed write to only one caller. */
static bool has_write_failed;

int __wrap_syncfs(int fd);
int __wrap_syncfs(int fd)
{
    if (!has_write_failed)
        return 0;
    has_write_failed = false;
    errno = EIO;
    return -1;
}

static struct buf other_archive(void)
{
    struct parcel parcel = {.count = 0};
    struct buf layer = MAKE_TAR(FILE_OF("other", "text"));
    (void)oci_layout(
        &parcel,
        &(struct recipe){.layers = &layer, .layers_count = 1, .ref_name = "shoal.example/other:1"});
    struct buf tar = parcel_tar(&parcel);
    parcel_fini(&parcel);
    buf_fini(&layer);
    return tar;
}

START_TEST(a_failed_sync_fails_all_unfinished_work_and_keeps_stored_images)
{
    struct image_store *store = fixture_store();
    struct image_load *load = NULL;
    struct image_load_result result;
    struct buf tar = other_archive();
    int fd = -1;
    must_load(store, other_archive());
    ck_assert_int_eq(image_load_begin(store, NULL, &load, &fd, &fixture_error), 0);
    ck_assert_int_eq(write(fd, tar.data, tar.size_bytes), (ssize_t)tar.size_bytes);
    close(fd);
    publish(PACK_GZIP);
    has_write_failed = true;
    expect_error(pull(store, NAME), ERROR_IO, "cannot sync");
    expect_error(image_load_finish(load, &result, &fixture_error), ERROR_IO, "write error");
    expect_objects(6, 1);
    image_free(must_find(store, "shoal.example/other:1"));
    ck_assert_int_eq(pull(store, NAME), 0);
    buf_fini(&tar);
    image_store_close(store);
}
END_TEST

/* Lets a load receive the error while the pull unpacks its layer. */
static int get_blob_and_fail_a_load(void *context, const struct image_reference *reference,
                                    const char *digest, uint64_t size_bytes, uint64_t offset_bytes,
                                    const struct image_sink *sink, struct error *error)
{
    int result = get_blob(NULL, reference, digest, size_bytes, offset_bytes, sink, error);
    if (string_equal(digest, registry.made.layer_blob)) {
        struct buf tar = other_archive();
        has_write_failed = true;
        expect_error(load_bytes(context, &tar, NULL, NULL), ERROR_IO, "cannot sync");
        buf_fini(&tar);
    }
    return result;
}

START_TEST(a_layer_that_was_being_unpacked_during_a_failed_sync_is_discarded)
{
    struct image_store *store = fixture_store();
    const struct image_source failing = {
        .context = store, .manifest = get_manifest, .blob = get_blob_and_fail_a_load};
    struct image_progress progress = {.total_bytes = 0};
    char digest[IMAGE_DIGEST_BYTES_MAX];
    struct buf layer = MAKE_TAR(FILE_OF("a", "text"));
    registry.made =
        oci_add(&registry.parcel, &(struct recipe){.layers = &layer, .layers_count = 1});
    registry.manifest = registry.made.manifest;
    expect_error(image_store_pull(store, NAME, &failing, NULL, &progress, digest, &fixture_error),
                 ERROR_IO, "write error");
    expect_objects(1, 0);
    ck_assert_int_eq(pull(store, NAME), 0);
    buf_fini(&layer);
    image_store_close(store);
}
END_TEST

/* Like a mount, the descriptor follows its directory through a rename. */
START_TEST(an_older_index_does_not_delete_the_files_of_a_running_pod)
{
    struct image_store *store = fixture_store();
    int store_fd = open(fixture_path("store"), O_RDONLY | O_CLOEXEC);
    ck_assert_int_eq(linkat(store_fd, "index.json", store_fd, "backup", 0), 0);
    must_load(store, other_archive());
    struct image *image = must_find(store, "shoal.example/other:1");
    int layer_fd = open(image->lowerdirs.items[0], O_RDONLY | O_CLOEXEC);
    ck_assert_int_eq(image_store_pin(store, "pod", image->id, &fixture_error), 0);
    image_store_close(store);
    ck_assert_int_eq(renameat(store_fd, "backup", store_fd, "index.json"), 0);
    store = fixture_store();
    ck_assert_int_eq(faccessat(layer_fd, "other", F_OK, 0), 0);
    ck_assert_int_eq(access(image->lowerdirs.items[0], F_OK), -1); /* No pull can reuse it. */
    must_load(store, other_archive());
    image_store_close(store);
    store = fixture_store();
    ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
    ck_assert_int_eq(faccessat(layer_fd, "other", F_OK, 0), 0);
    ck_assert_int_eq(image_store_unpin(store, "pod", &fixture_error), 0);
    ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
    ck_assert_int_eq(faccessat(layer_fd, "other", F_OK, 0), -1);
    close(layer_fd);
    close(store_fd);
    image_free(image);
    image_store_close(store);
}
END_TEST

struct puller {
    struct image_store *store;
    char name[64];
    int result;
    struct error error;
};

static void *pull_in_thread(void *context)
{
    struct puller *puller = context;
    struct image_progress progress = {.total_bytes = 0};
    char digest[IMAGE_DIGEST_BYTES_MAX];
    puller->result = image_store_pull(puller->store, puller->name, &source, NULL, &progress, digest,
                                      &puller->error);
    return NULL;
}

START_TEST(concurrent_pulls_share_downloads)
{
    struct image_store *store = fixture_store();
    struct puller pullers[6];
    pthread_t threads[ARRAY_LENGTH(pullers)];
    publish(PACK_GZIP);
    for (size_t i = 0; i < ARRAY_LENGTH(pullers); i++) {
        pullers[i] = (struct puller){.store = store};
        TEXT_FORMAT(pullers[i].name, "web:%zu", i);
        ck_assert_int_eq(pthread_create(&threads[i], NULL, pull_in_thread, &pullers[i]), 0);
    }
    for (int i = 0; i < 20; i++) /* Garbage collection must not disturb the pulls. */
        ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
    for (size_t i = 0; i < ARRAY_LENGTH(pullers); i++) {
        ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
        ck_assert_msg(pullers[i].result == 0, "%s", pullers[i].error.message);
        image_free(must_find(store, pullers[i].name));
    }
    /* Each layer is requested once. Every puller may request the small configuration. */
    ck_assert_int_le(registry.requests_count, 3 + (int)ARRAY_LENGTH(pullers));
    expect_objects(5, 3);
    image_store_close(store);
}
END_TEST

/* A download that stops before its last byte, runs `meanwhile`, and then times out. */
static struct {
    void (*meanwhile)(struct image_store *store);
    bool is_relayed;
    struct image_progress *progress;
} stall;

static int get_blob_and_stall(void *context, const struct image_reference *reference,
                              const char *digest, uint64_t size_bytes, uint64_t offset_bytes,
                              const struct image_sink *sink, struct error *error)
{
    ck_assert_int_eq(sink->write(sink->context, find_blob(digest)->data, size_bytes - 1, error), 0);
    if (stall.meanwhile != NULL)
        stall.meanwhile(context);
    atomic_store(&stall.progress->cancelled, true); /* Saves the retries. */
    return error_set(error, ERROR_TIMEOUT, "stalled");
}

static bool is_stall_relayed(void *context, const char *digest)
{
    return stall.is_relayed;
}

static void fetch_and_stall(struct image_store *store)
{
    const struct image_source slow = {.context = store,
                                      .origin = "slow.example",
                                      .blob = get_blob_and_stall,
                                      .is_relayed = is_stall_relayed};
    struct image_progress progress = {.total_bytes = 0};
    const char *digest = registry.made.layer_blob;
    stall.progress = &progress;
    expect_error(image_store_fetch(store, NAME, digest, find_blob(digest)->size_bytes, &slow,
                                   &progress, &fixture_error),
                 ERROR_TIMEOUT, "stalled");
}

static void pull_past_the_stall(struct image_store *store)
{
    const char *digest = registry.made.layer_blob;
    ck_assert_int_eq(image_store_blob_from(store, "slow.example", digest, NULL),
                     IMAGE_BLOB_DOWNLOADING);
    ck_assert_int_eq(image_store_blob_from(store, "other.example", digest, NULL), IMAGE_BLOB_NONE);
    ck_assert_int_eq(pull(store, NAME), 0);
}

START_TEST(a_stalled_download_does_not_delay_a_pull_from_another_origin)
{
    struct image_store *store = fixture_store();
    publish(PACK_GZIP);
    stall.meanwhile = pull_past_the_stall;
    fetch_and_stall(store);
    ck_assert_int_eq(image_store_clean(store, &fixture_error), 0);
    expect_objects(5, 3);
    image_store_close(store);
}
END_TEST

static const struct {
    const char *origin;
    bool is_relayed, resumes;
} resumptions[] = {
    {"slow.example", false, true},
    {"evil.example", false, false},
    {"slow.example", true, false},
};

/* Otherwise a registry could prove a blob by guessing its last byte. */
START_TEST(a_download_resumes_only_what_its_origin_has_sent)
{
    struct image_store *store = fixture_store();
    struct image_progress progress = {.total_bytes = 0};
    struct image_source second = source;
    publish(PACK_GZIP);
    const uint64_t size_bytes = find_blob(registry.made.layer_blob)->size_bytes;
    stall.is_relayed = resumptions[_i].is_relayed;
    fetch_and_stall(store);
    second.origin = resumptions[_i].origin;
    second.authorize = guard_blob;
    ck_assert_int_eq(image_store_fetch(store, NAME, registry.made.layer_blob, size_bytes, &second,
                                       &progress, &fixture_error),
                     0);
    ck_assert_int_eq(guard.received_count, 1);
    ck_assert_uint_eq(registry.sent_bytes, resumptions[_i].resumes ? 1 : size_bytes);
    image_store_close(store);
}
END_TEST

START_TEST(a_relayed_blob_does_not_count_as_received)
{
    struct image_store *store = fixture_store();
    struct image_progress progress = {.total_bytes = 0};
    struct image_source relaying = source;
    char digest[IMAGE_DIGEST_BYTES_MAX];
    publish(PACK_GZIP);
    stall.is_relayed = true;
    relaying.is_relayed = is_stall_relayed;
    relaying.authorize = guard_blob;
    ck_assert_int_eq(
        image_store_pull(store, NAME, &relaying, NULL, &progress, digest, &fixture_error), 0);
    ck_assert(guard.received_count == 0 && guard.stored_count == 4);
    image_store_close(store);
}
END_TEST

START_TEST(a_corrupt_source_is_replaced_by_another)
{
    const struct image_source members = {
        .manifest = get_manifest, .blob = get_blob, .report_corrupt = doubt};
    for (int of_config = 0; of_config < 2; of_config++) {
        struct image_store *store = fixture_store();
        struct image_progress progress = {.total_bytes = 0};
        char digest[IMAGE_DIGEST_BYTES_MAX];
        publish(PACK_GZIP);
        set_fault(FAULT_LIES, of_config ? registry.made.config : registry.made.layer_blob, 1);
        ck_assert_msg(
            image_store_pull(store, NAME, &members, NULL, &progress, digest, &fixture_error) == 0,
            "%s", fixture_error.message);
        ck_assert_int_eq(registry.faults_left, 0);
        ck_assert_uint_eq(progress.done_bytes, progress.total_bytes);
        expect_objects(5, 3);
        image_store_close(store);
        fixture_remove("store");
    }
}
END_TEST

START_TEST(a_blob_can_be_served_to_peers)
{
    struct image_store *store = fixture_store();
    struct image_progress progress = {.total_bytes = 0};
    int fd = -1;
    publish(PACK_GZIP);
    const char *digest = registry.made.layer_blob;
    const uint64_t size_bytes = find_blob(digest)->size_bytes;
    ck_assert_int_eq(image_store_blob(store, digest, &fd), IMAGE_BLOB_NONE);
    ck_assert_int_eq(fd, -1);
    expect_error(
        image_store_fetch(store, NAME, digest, size_bytes - 1, &source, &progress, &fixture_error),
        ERROR_CORRUPT, "longer than");
    ck_assert_int_eq(
        image_store_fetch(store, NAME, digest, size_bytes, &source, &progress, &fixture_error), 0);
    ck_assert_int_eq(image_store_blob(store, digest, &fd), IMAGE_BLOB_COMPLETE);
    ck_assert_int_eq(lseek(fd, 0, SEEK_END), (off_t)size_bytes);
    close(fd);
    expect_objects(1, 0);
    ck_assert_int_eq(image_store_clean(store, &fixture_error), 0);
    expect_objects(0, 0);
    image_store_close(store);
}
END_TEST

START_TEST(a_pull_can_be_canceled)
{
    struct image_store *store = fixture_store();
    struct image_progress progress = {.cancelled = true};
    char digest[IMAGE_DIGEST_BYTES_MAX];
    publish(PACK_GZIP);
    expect_error(image_store_pull(store, NAME, &source, NULL, &progress, digest, &fixture_error),
                 ERROR_DENIED, "canceled");
    ck_assert_int_eq(pull(store, NAME), 0);
    image_store_close(store);
}
END_TEST

START_TEST(a_copy_of_a_loaded_image_has_all_its_blobs)
{
    struct image_store *store = fixture_store();
    const struct image_load_options options = {.name = "loaded:1"};
    struct image_progress progress = {.total_bytes = 0};
    char digest[IMAGE_DIGEST_BYTES_MAX];
    publish(PACK_GZIP);
    ck_assert_int_eq(pull(store, NAME), 0);
    publish(PACK_PLAIN); /* The same layers in other blobs. */
    ck_assert_int_eq(
        image_store_pull(store, NAME, &source, &options, &progress, digest, &fixture_error), 0);
    ck_assert_int_eq(image_store_blob(store, registry.made.layer_blob, NULL), IMAGE_BLOB_COMPLETE);
    ck_assert_uint_eq(progress.done_bytes, progress.total_bytes);
    image_store_close(store);
}
END_TEST

static int prefetch(struct image_store *store, uint64_t bytes_max)
{
    const struct image_load_options options = {.prefetch = {bytes_max, .files_max = 100}};
    struct image_progress progress = {.total_bytes = 0};
    char digest[IMAGE_DIGEST_BYTES_MAX];
    fixture_error = ERROR_INIT;
    return image_store_pull(store, NAME, &source, &options, &progress, digest, &fixture_error);
}

static uint64_t prefetched_bytes(struct image_store *store)
{
    struct image_strings digests;
    uint64_t size_bytes = image_store_list_prefetched(store, &digests);
    ck_assert_uint_eq(digests.count, size_bytes > 0);
    image_strings_fini(&digests);
    return size_bytes;
}

static bool has_image(struct image_store *store)
{
    struct image_reference reference;
    struct image_known known;
    ck_assert_int_eq(image_reference_parse(NAME, &reference, &fixture_error), 0);
    return image_store_has(store, &reference, &known);
}

/* The layers unpack to 60,005 bytes, and are far smaller when compressed. */
START_TEST(a_prefetch_stays_within_its_space)
{
    struct image_store *store = fixture_store();
    publish(PACK_GZIP);
    expect_error(prefetch(store, 1000), ERROR_NO_SPACE, "available for prefetching");
    ck_assert_int_eq(registry.requests_count, 1); /* Only the configuration. */
    expect_error(prefetch(store, 50000), ERROR_NO_SPACE, "available for prefetching");
    ck_assert(!has_image(store));
    ck_assert_int_eq(prefetch(store, 70000), 0);
    ck_assert_uint_gt(prefetched_bytes(store), 60005);
    ck_assert_uint_le(prefetched_bytes(store), 70000);
    ck_assert_int_eq(image_store_remove_prefetched(store, registry.manifest, &fixture_error), 0);
    ck_assert(!has_image(store));
    image_store_close(store);
}
END_TEST

enum use { USE_PIN, USE_ADOPT, USE_PULL_AFTER, USE_PULL_BEFORE };

START_TEST(an_image_in_use_is_not_removed_as_prefetched)
{
    struct image_store *store = fixture_store();
    publish(PACK_GZIP);
    if (_i == USE_PULL_BEFORE)
        ck_assert_int_eq(pull(store, NAME), 0);
    ck_assert_int_eq(prefetch(store, 70000), 0);
    if (_i == USE_PIN)
        ck_assert_int_eq(image_store_pin(store, "pod", registry.made.config, &fixture_error), 0);
    else if (_i == USE_ADOPT)
        ck_assert_int_eq(image_store_adopt_prefetched(store, registry.manifest, &fixture_error), 0);
    else if (_i == USE_PULL_AFTER)
        ck_assert_int_eq(pull(store, NAME), 0);
    ck_assert_int_eq(prefetched_bytes(store) > 0, _i == USE_PIN);
    ck_assert_int_eq(image_store_remove_prefetched(store, registry.manifest, &fixture_error), 0);
    ck_assert(has_image(store));
    image_store_close(store);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("pull");
    tcase_add_loop_test(cases, an_image_is_pulled_with_every_compression, PACK_PLAIN,
                        PACK_ZSTD + 1);
    tcase_add_test(cases, a_new_image_is_announced_before_it_is_visible);
    tcase_add_test(cases, an_index_selects_the_local_platform);
    tcase_add_test(cases, an_interrupted_download_resumes);
    tcase_add_loop_test(cases, a_retry_succeeds_after_corrupt_data, 0, ARRAY_LENGTH(lies));
    tcase_add_test(cases, partial_pulls_are_kept_and_can_be_cleaned);
    tcase_add_test(cases, the_layers_of_an_unfinished_pull_are_unpacked_again_after_a_restart);
    tcase_add_test(cases, a_failed_sync_fails_all_unfinished_work_and_keeps_stored_images);
    tcase_add_test(cases, a_layer_that_was_being_unpacked_during_a_failed_sync_is_discarded);
    tcase_add_test(cases, an_older_index_does_not_delete_the_files_of_a_running_pod);
    tcase_add_test(cases, concurrent_pulls_share_downloads);
    tcase_add_test(cases, a_stalled_download_does_not_delay_a_pull_from_another_origin);
    tcase_add_loop_test(cases, a_download_resumes_only_what_its_origin_has_sent, 0,
                        ARRAY_LENGTH(resumptions));
    tcase_add_test(cases, a_relayed_blob_does_not_count_as_received);
    tcase_add_test(cases, a_corrupt_source_is_replaced_by_another);
    tcase_add_test(cases, a_blob_can_be_served_to_peers);
    tcase_add_loop_test(cases, a_damaged_layer_is_replaced, 0, LAYER_DAMAGES_COUNT);
    tcase_add_loop_test(cases, only_an_error_of_the_disk_condemns_a_blob, 0, 2);
    tcase_add_test(cases, a_pull_can_be_canceled);
    tcase_add_test(cases, a_copy_of_a_loaded_image_has_all_its_blobs);
    tcase_add_test(cases, the_source_decides_which_stored_blobs_an_image_gets);
    tcase_add_test(cases, a_prefetch_stays_within_its_space);
    tcase_add_loop_test(cases, an_image_in_use_is_not_removed_as_prefetched, USE_PIN,
                        USE_PULL_BEFORE + 1);
    return fixture_run(cases, "node/image/pull");
}

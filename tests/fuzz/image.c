/* Fuzzes an image store with tiny limits on a private tmpfs. The first byte selects the input type:
 * - A: an archive.
 * - L: a single layer.
 * - S: an image layout with valid digests, as sections separated by 0x1e. All but the last are
 *   blobs, in which @0 to @9 expand to the digests and #0 to #9 to the sizes of earlier sections.
 *   The last is index.json, or manifest.json if it is a list.
 * - J: a single JSON document, whose type the second byte selects.
 * Tar header checksums are corrected first, or no mutation would get past them. Checks that nothing
 * crashes, nothing outside the store is touched, and garbage collection empties the store. */
#include <dirent.h>
#include <fcntl.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/memory.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "image/digest.h"
#include "image/store.h"
#include "os/file.h"
#include "src/node/image/files.h"
#include "src/node/image/format/config.h"
#include "src/node/image/format/manifest.h"
#include "src/node/image/layer/layer.h"
#include "src/node/image/store/index.h"

int LLVMFuzzerInitialize(int *argument_count, char ***arguments);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

static const struct image_load_options options = {
    .limits = {.archive_bytes_max = 1 << 20,
               .unpacked_bytes_max = 1 << 20,
               .file_bytes_max = 1 << 18,
               .archive_entries_max = 64,
               .layer_entries_max = 64,
               .compression_ratio_max = 100,
               .path_bytes_max = 512,
               .path_depth_max = 16,
               .layers_max = 8,
               .images_max = 4},
    .architecture = "amd64",
};

static char root[] = "/tmp/shoal-fuzz-image-XXXXXX";
static int root_fd = -1;
static struct image_store *store;

static void clean_up(void)
{
    image_store_close(store);
    close(root_fd);
    (void)umount2(root, MNT_DETACH);
    (void)rmdir(root);
}

int LLVMFuzzerInitialize(int *argument_count, char ***arguments)
{
    struct error error = ERROR_INIT;
    char path[64];
    ASSERT(mkdtemp(root) != NULL);
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
        mount("tmpfs", root, "tmpfs", 0, "size=64m") != 0) {
        fprintf(stderr, "needs root\n");
        (void)rmdir(root);
        exit(77);
    }
    root_fd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    TEXT_FORMAT(path, "%s/store", root);
    ASSERT(image_store_open(path, &store, &error) == 0);
    (void)atexit(clean_up);
    return 0;
}

static int entries_of(const char *name)
{
    int count = -2;
    int fd = openat(root_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fdopendir(fd);
    ASSERT(dir != NULL);
    while (readdir(dir) != NULL)
        count++;
    closedir(dir);
    return count;
}

/* Corrects the checksum of every tar header (POSIX ustar: the sum of its bytes, with the checksum
 * field as spaces). */
static void repair_tar(uint8_t *data, size_t size_bytes)
{
    for (size_t start = 0; start + 512 <= size_bytes; start += 512) {
        uint8_t *header = data + start;
        unsigned int sum = 0;
        char text[8];
        if (memcmp(header + 257, "ustar", 5) != 0)
            continue;
        memset(header + 148, ' ', 8);
        for (size_t i = 0; i < 512; i++)
            sum += header[i];
        TEXT_FORMAT(text, "%06o", sum);
        memcpy(header + 148, text, 7);
    }
}

static int descriptor_of(const uint8_t *data, size_t size_bytes)
{
    int fd = memfd_create("input", MFD_CLOEXEC);
    ASSERT(fd >= 0 && fd_write_all(fd, data, size_bytes) == 0);
    ASSERT(lseek(fd, 0, SEEK_SET) == 0);
    return fd;
}

static void look_at(const char *reference)
{
    struct error error = ERROR_INIT;
    struct image *image = NULL;
    struct image_user user;
    ASSERT(image_store_find(store, reference, &image, &error) == 0);
    ASSERT(image->lowerdirs.count > 0);
    (void)image_resolve_user(image, image->config.user, &user, &error);
    image_free(image);
    ASSERT(image_store_remove(store, reference, &error) == 0);
}

static void check_load(int verdict, struct image_load_result *result, struct error *error)
{
    if (verdict == 0) {
        for (size_t i = 0; i < result->references.count; i++)
            look_at(result->references.items[i]);
        image_load_result_fini(result);
    } else {
        ASSERT(error->code != ERROR_NONE && error->code != ERROR_INTERNAL);
        ASSERT(error->message[0] != '\0');
    }
    ASSERT(image_store_gc(store, NULL, error) == 0);
    ASSERT(entries_of("store/tmp") == 0);
    ASSERT(entries_of("store/blobs/sha256") == 0);
    ASSERT(entries_of("store/layers") == 1);
}

static void load_archive(const uint8_t *data, size_t size_bytes)
{
    struct error error = ERROR_INIT;
    struct image_load_result result;
    int fd = descriptor_of(data, size_bytes);
    int verdict = image_store_load_fd(store, fd, &options, &result, &error);
    close(fd);
    check_load(verdict, &result, &error);
}

#define SECTIONS_MAX 10

/* Returns a section with its placeholders expanded. */
static struct buf fill_in(const uint8_t *data, size_t size_bytes,
                          char digests[SECTIONS_MAX][IMAGE_DIGEST_BYTES_MAX],
                          const size_t *sizes_bytes, size_t known_count)
{
    struct buf filled = BUF_INIT;
    for (size_t i = 0; i < size_bytes; i++) {
        size_t which = i + 1 < size_bytes ? (size_t)data[i + 1] - '0' : SECTIONS_MAX;
        if (data[i] == '@' && which < known_count) {
            buf_append_text(&filled, digests[which]);
            i++;
        } else if (data[i] == '#' && which < known_count) {
            buf_printf(&filled, "%zu", sizes_bytes[which]);
            i++;
        } else {
            buf_append_byte(&filled, data[i]);
        }
    }
    return filled;
}

/* Appends a file to a ustar archive. */
static void append_file(struct buf *archive, const char *name, const struct buf *contents)
{
    static const uint8_t padding[512];
    char header[512] = {0};
    snprintf(header, 100, "%s", name);
    snprintf(header + 124, 12, "%011o", (unsigned int)contents->size_bytes);
    header[156] = '0';
    memcpy(header + 257, "ustar\00000", 8);
    repair_tar((uint8_t *)header, sizeof(header));
    buf_append(archive, header, sizeof(header));
    buf_append(archive, contents->data, contents->size_bytes);
    buf_append(archive, padding, -contents->size_bytes % sizeof(padding));
}

/* Appends the layout that the sections describe. */
static void append_layout(struct buf *archive, uint8_t *data, size_t size_bytes)
{
    char digests[SECTIONS_MAX][IMAGE_DIGEST_BYTES_MAX];
    size_t sizes_bytes[SECTIONS_MAX];
    for (size_t count = 0; count < SECTIONS_MAX; count++) {
        uint8_t *end = memchr(data, 0x1e, size_bytes);
        size_t section_bytes = end == NULL ? size_bytes : (size_t)(end - data);
        struct buf section = fill_in(data, section_bytes, digests, sizes_bytes, count);
        repair_tar(section.data, section.size_bytes);
        sizes_bytes[count] = section.size_bytes;
        digest_of(section.data, section.size_bytes, digests[count]);
        bool is_list = section.size_bytes > 0 && section.data[0] == '[';
        char name[100];
        if (end == NULL)
            TEXT_COPY(name, is_list ? "manifest.json" : "index.json");
        else
            TEXT_FORMAT(name, "blobs/sha256/%s", digest_hex(digests[count]));
        append_file(archive, name, &section);
        buf_fini(&section);
        if (end == NULL)
            return;
        data = end + 1;
        size_bytes -= section_bytes + 1;
    }
}

static void load_layout(uint8_t *data, size_t size_bytes)
{
    static const uint8_t end_marker[1024];
    struct buf archive = BUF_INIT;
    append_layout(&archive, data, size_bytes);
    buf_append(&archive, end_marker, sizeof(end_marker));
    load_archive(archive.data, archive.size_bytes);
    buf_fini(&archive);
}

static void parse_reference(const char *text)
{
    struct error error = ERROR_INIT;
    struct image_reference reference;
    struct image_reference again;
    char canonical[IMAGE_REFERENCE_BYTES_MAX];
    if (image_reference_parse(text, &reference, &error) < 0)
        return;
    image_reference_format(&reference, canonical);
    ASSERT(image_reference_parse(canonical, &again, &error) == 0);
    ASSERT(string_equal(reference.name, again.name) && string_equal(reference.tag, again.tag) &&
           string_equal(reference.digest, again.digest));
}

static void parse_document(char kind, const char *text, size_t size_bytes)
{
    struct error error = ERROR_INIT;
    struct image_config config;
    struct image_strings diff_ids;
    struct manifest manifest;
    struct docker_images images;
    struct index index;
    if (kind == 'c' && config_parse(text, size_bytes, &config, &diff_ids, &error) == 0) {
        config_fini(&config);
        image_strings_fini(&diff_ids);
    } else if (kind == 'm' && manifest_parse(text, size_bytes, "", &manifest, &error) == 0) {
        manifest_fini(&manifest);
    } else if (kind == 'd' && docker_images_parse(text, size_bytes, &images, &error) == 0) {
        docker_images_fini(&images);
    } else if (kind == 'i' && image_index_parse(text, size_bytes, &index, &error) == 0) {
        mem_free(image_index_write(&index));
        image_index_fini(&index);
    } else if (kind == 'r') {
        parse_reference(text);
    }
}

static void unpack_layer(const uint8_t *data, size_t size_bytes)
{
    struct error error = ERROR_INIT;
    struct image_strings warnings = {.items = NULL};
    struct layer_info info;
    char digest[IMAGE_DIGEST_BYTES_MAX];
    uint64_t bytes_left = options.limits.unpacked_bytes_max;
    int fd = descriptor_of(data, size_bytes);
    int dir_fd = files_open_dir(root_fd, "layer", 0755);
    digest_of(data, size_bytes, digest);
    struct layer_directories directories = {.below_count = 0};
    if (layer_unpack(fd, digest, dir_fd, &directories, &options.limits, NULL, &bytes_left, &info,
                     &warnings, &error) == 0)
        ASSERT(image_digest_is_valid(info.diff_id));
    buf_fini(&directories.implied);
    image_strings_fini(&warnings);
    close(dir_fd);
    close(fd);
    ASSERT(entries_of(".") == 2); /* Only the store and the layer exist, so nothing escaped. */
    ASSERT(dirtree_remove(root_fd, "layer") == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    if (size_bytes < 2)
        return 0;
    uint8_t *copy = (uint8_t *)mem_strndup((const char *)data + 1, size_bytes - 1);
    if (data[0] == 'J') {
        parse_document((char)copy[0], (const char *)copy + 1, size_bytes - 2);
    } else if (data[0] == 'S') {
        load_layout(copy, size_bytes - 1);
    } else {
        repair_tar(copy, size_bytes - 1);
        if (data[0] == 'L')
            unpack_layer(copy, size_bytes - 1);
        else
            load_archive(copy, size_bytes - 1);
    }
    mem_free(copy);
    ASSERT(entries_of(".") == 1);
    return 0;
}

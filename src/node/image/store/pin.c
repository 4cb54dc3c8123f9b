/* Image pins, stored as symbolic links so that they are created atomically. They are not synced to
 * disk: like pods, they need to survive an agent crash, but not a reboot. */
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/bisect.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/node/image/files.h"
#include "src/node/image/store/store_internal.h"
#include "src/node/image/string_list.h"

#define PIN_NAME_BYTES_MAX 128
#define PINS_MAX           65536

static int check_name(const char *name, struct error *error)
{
    char quoted[QUOTED_BYTES_MAX];
    size_t i = 0;
    for (; name[i] != '\0'; i++)
        if (!isalnum((unsigned char)name[i]) && name[i] != '_' && name[i] != '-' &&
            (name[i] != '.' || i == 0))
            return error_set(
                error, ERROR_INVALID,
                "pin name \"%s\" may contain only A-Z a-z 0-9 . _ - and must not start with .",
                text_quote(name, quoted));
    if (i == 0 || i > PIN_NAME_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "a pin name must be 1 to %d bytes long",
                         PIN_NAME_BYTES_MAX);
    return 0;
}

/* Returns the position of `name`, or where it would be inserted. */
static size_t position_of(const struct image_store *store, const char *name, bool *ret_found)
{
    size_t at;
    BISECT(at, store->pins_count, strcmp(store->pins[at].name, name) < 0);
    *ret_found = at < store->pins_count && string_equal(store->pins[at].name, name);
    return at;
}

static void remember(struct image_store *store, const char *name, const char *image_id)
{
    bool found = false;
    size_t position = position_of(store, name, &found);
    if (!found) {
        MEM_GROW(store->pins, store->pins_count, store->pins_capacity);
        memmove(&store->pins[position + 1], &store->pins[position],
                (store->pins_count - position) * sizeof(store->pins[0]));
        store->pins[position] = (struct pin){.name = mem_strdup(name)};
        store->pins_count++;
    }
    memcpy(store->pins[position].image_id, image_id, strlen(image_id) + 1);
}

static void forget(struct image_store *store, const char *name)
{
    bool found = false;
    size_t position = position_of(store, name, &found);
    if (!found)
        return;
    mem_free(store->pins[position].name);
    memmove(&store->pins[position], &store->pins[position + 1],
            (store->pins_count - position - 1) * sizeof(store->pins[0]));
    store->pins_count--;
}

bool store_is_pinned(const struct image_store *store, const char *image_id)
{
    for (size_t i = 0; i < store->pins_count; i++)
        if (string_equal(store->pins[i].image_id, image_id))
            return true;
    return false;
}

static int read_pin(struct image_store *store, const char *name, struct error *error)
{
    char target[IMAGE_DIGEST_BYTES_MAX];
    char quoted[QUOTED_BYTES_MAX];
    ssize_t size = readlinkat(store->pins_fd, name, target, sizeof(target) - 1);
    target[size < 0 ? 0 : size] = '\0';
    if (!image_digest_is_valid(target) || check_name(name, error) < 0)
        return error_set(error, ERROR_CORRUPT, "%s/pins/%s is not a valid image pin: remove it",
                         store->root_path, text_quote(name, quoted));
    remember(store, name, target);
    return 0;
}

int store_read_pins(struct image_store *store, struct error *error)
{
    int copy = files_open_beneath(store->pins_fd, ".", O_RDONLY | O_DIRECTORY, 0);
    DIR *dir = copy < 0 ? NULL : fdopendir(copy);
    if (dir == NULL) {
        fd_close(copy);
        return error_set_errno(error, errno, "cannot open %s/pins", store->root_path);
    }
    int result = 0;
    const struct dirent *entry = NULL;
    while (result == 0 && (errno = 0, entry = readdir(dir)) != NULL)
        if (!STRING_IS_ONE_OF(entry->d_name, ".", ".."))
            result = read_pin(store, entry->d_name, error);
    if (result == 0 && errno != 0)
        result = error_set_errno(error, errno, "cannot read %s/pins", store->root_path);
    closedir(dir);
    return result;
}

void store_free_pins(struct image_store *store)
{
    for (size_t i = 0; i < store->pins_count; i++)
        mem_free(store->pins[i].name);
    mem_free(store->pins);
}

/* Creates the link. An existing link is replaced atomically by renaming a new one over it. */
static int write_pin(struct image_store *store, const char *name, const char *image_id,
                     struct error *error)
{
    char tmp_name[48];
    if (symlinkat(image_id, store->pins_fd, name) == 0)
        return 0;
    if (errno != EEXIST)
        return error_set_errno(error, errno, "cannot create the image pin %s", name);
    store_tmp_name(store, "pin", tmp_name);
    if (symlinkat(image_id, store->tmp_fd, tmp_name) < 0)
        return error_set_errno(error, errno, "cannot create the image pin %s", name);
    if (renameat(store->tmp_fd, tmp_name, store->pins_fd, name) < 0) {
        error_set_errno(error, errno, "cannot create the image pin %s", name);
        (void)unlinkat(store->tmp_fd, tmp_name, 0);
        return -1;
    }
    return 0;
}

static bool has_image(const struct image_store *store, const char *image_id)
{
    for (size_t i = 0; i < store->index.count; i++)
        if (string_equal(store->index.items[i].id, image_id))
            return true;
    return false;
}

bool store_has_unindexed_pin(struct image_store *store)
{
    bool found = false;
    pthread_mutex_lock(&store->fast);
    for (size_t i = 0; i < store->pins_count && !found; i++)
        found = !has_image(store, store->pins[i].image_id);
    pthread_mutex_unlock(&store->fast);
    return found;
}

int image_store_pin(struct image_store *store, const char *name, const char *image_id,
                    struct error *error)
{
    char quoted[QUOTED_BYTES_MAX];
    int result = 0;
    if (check_name(name, error) < 0)
        return -1;
    /* Hold the lock from the index lookup until the link exists, so that garbage collection cannot
     * remove the image in between. */
    pthread_mutex_lock(&store->fast);
    bool found = false;
    size_t position = position_of(store, name, &found);
    if (found && string_equal(store->pins[position].image_id, image_id))
        result = 0; /* Already pinned, as after an agent restart. */
    else if (!has_image(store, image_id))
        result = error_set(error, ERROR_NOT_FOUND, "image \"%s\" is not on this node",
                           text_quote(image_id, quoted));
    else if (store->pins_count >= PINS_MAX)
        result = error_set(error, ERROR_LIMIT, "the image store has reached its limit of %d pins",
                           PINS_MAX);
    else
        result = write_pin(store, name, image_id, error);
    if (result == 0)
        remember(store, name, image_id);
    pthread_mutex_unlock(&store->fast);
    return result;
}

int image_store_unpin(struct image_store *store, const char *name, struct error *error)
{
    int result = 0;
    if (check_name(name, error) < 0)
        return -1;
    pthread_mutex_lock(&store->fast);
    if (unlinkat(store->pins_fd, name, 0) < 0 && errno != ENOENT)
        result = error_set_errno(error, errno, "cannot remove the image pin %s", name);
    else
        forget(store, name);
    pthread_mutex_unlock(&store->fast);
    return result;
}

void image_store_unpin_prefix(struct image_store *store, const char *prefix)
{
    bool found = false;
    pthread_mutex_lock(&store->fast);
    size_t at = position_of(store, prefix, &found);
    while (at < store->pins_count && string_has_prefix(store->pins[at].name, prefix)) {
        if (unlinkat(store->pins_fd, store->pins[at].name, 0) == 0 || errno == ENOENT)
            forget(store, store->pins[at].name);
        else
            at++;
    }
    pthread_mutex_unlock(&store->fast);
}

bool image_store_pinned(struct image_store *store, const char *name,
                        char ret_image_id[static IMAGE_DIGEST_BYTES_MAX])
{
    bool found = false;
    pthread_mutex_lock(&store->fast);
    size_t position = position_of(store, name, &found);
    if (found)
        memcpy(ret_image_id, store->pins[position].image_id, IMAGE_DIGEST_BYTES_MAX);
    pthread_mutex_unlock(&store->fast);
    return found;
}

void image_store_pins(struct image_store *store, struct image_strings *ret_names)
{
    struct image_strings names = {.items = NULL};
    pthread_mutex_lock(&store->fast);
    for (size_t i = 0; i < store->pins_count; i++)
        image_strings_add(&names, store->pins[i].name);
    pthread_mutex_unlock(&store->fast);
    *ret_names = names;
}

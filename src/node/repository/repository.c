/* Opens and creates repositories. Creation writes the key and then the config, and resumes from the
 * key if it was interrupted. */
#include <sodium.h>
#include <stdio.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/node/repository/files.h"
#include "src/node/repository/format/json_scan.h"
#include "src/node/repository/format/key_file.h"

#define FORMAT_VERSION 2
/* An irreducible polynomial, which restic needs in order to add backups of its own. */
#define CHUNKER_POLYNOMIAL "3da3358b4dc173"

/* Fails with ERROR_CORRUPT if the repository has snapshots, although it lacks `what`. */
static int check_unused(struct repository *repository, const char *what, struct error *error)
{
    struct stored_files snapshots;
    if (stored_list(repository, STORED_SNAPSHOT, &snapshots, error) < 0)
        return -1;
    size_t count = snapshots.count;
    stored_files_fini(&snapshots);
    if (count > 0)
        return error_set(error, ERROR_CORRUPT,
                         "the repository has snapshots, but its %s is missing or damaged", what);
    return 0;
}

static int not_found(const struct repository *repository, struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND, "there is no repository at /%s", repository->prefix);
}

/* ---- The key */

/* Fails unless the location is empty, since a second master key would make it unreadable. */
static int check_vacant(struct repository *repository, struct error *error)
{
    buf_auto_t config = BUF_INIT;
    int result = stored_read(repository, STORED_CONFIG, NULL, &config, error);
    if (result == 0)
        return error_set(error, ERROR_CORRUPT, "the repository's key file is missing");
    return error->code == ERROR_NOT_FOUND ? check_unused(repository, "key file", error) : -1;
}

static int create_key(struct repository *repository, const char *password, struct error *error)
{
    buf_auto_t file = BUF_INIT;
    struct stored_files keys = {.items = NULL};
    struct error ignored = ERROR_INIT;
    struct id id;
    randombytes_buf(&repository->codec.key, sizeof(repository->codec.key));
    int result = key_file_encode(&repository->codec.key, password, &file, error);
    if (result == 0)
        result = stored_write(repository, STORED_KEY, bytes_of_buf(&file), &id, error);
    if (result < 0 || stored_list(repository, STORED_KEY, &keys, error) < 0)
        return -1;
    size_t count = keys.count;
    stored_files_fini(&keys);
    if (count <= 1)
        return 0;
    (void)stored_remove(repository, STORED_KEY, &id, &ignored);
    return error_set(error, ERROR_CONFLICT, "another process is creating the repository");
}

static int try_key(struct repository *repository, const struct id *id, const char *password,
                   struct error *error)
{
    buf_auto_t file = BUF_INIT;
    int result = stored_read(repository, STORED_KEY, id, &file, error);
    if (result == 0)
        result = key_file_decode(bytes_of_buf(&file), password, &repository->codec.key, error);
    else if (error->code == ERROR_NOT_FOUND)
        error->code = ERROR_CORRUPT;
    return result;
}

/* ---- The config */

static int create_config(struct repository *repository, struct error *error)
{
    buf_auto_t json = BUF_INIT, sealed = BUF_INIT;
    struct id id;
    randombytes_buf(&id, sizeof(id));
    buf_printf(&json, "{\"version\":%d,\"id\":\"%s\",\"chunker_polynomial\":\"%s\"}",
               FORMAT_VERSION, id_text(&id).text, CHUNKER_POLYNOMIAL);
    cipher_encrypt(&repository->codec.key, bytes_of_buf(&json), &sealed);
    return stored_write(repository, STORED_CONFIG, bytes_of_buf(&sealed), &id, error);
}

static int read_config(struct repository *repository, struct error *error)
{
    buf_auto_t json = BUF_INIT;
    struct bytes field;
    uint64_t version = 0;
    int result = stored_read_document(repository, STORED_CONFIG, NULL, &json, error);
    if (result < 0 && error->code == ERROR_CORRUPT)
        error_set(error, ERROR_CORRUPT, "%sconfig is damaged", repository->prefix);
    if (result == 0 &&
        (!json_scan_fields(bytes_of_buf(&json), (const char *const[]){"version", NULL}, &field) ||
         !json_scan_number(field, &version) || version != FORMAT_VERSION))
        result =
            error_set(error, ERROR_UNSUPPORTED,
                      "only version %d of restic's repository format is supported", FORMAT_VERSION);
    return result;
}

/* ---- Opening */

/* Continues after a key has opened, but the config has not. */
static int complete_creation(struct repository *repository, bool may_create, struct error *error)
{
    bool is_missing = error->code == ERROR_NOT_FOUND;
    if (!is_missing && (error->code != ERROR_CORRUPT || !may_create))
        return -1;
    if (check_unused(repository, "config", error) < 0)
        return -1;
    return may_create ? create_config(repository, error) : not_found(repository, error);
}

static int open_with_keys(struct repository *repository, const struct stored_files *keys,
                          const struct repository_options *options, struct error *error)
{
    for (size_t i = 0; i < keys->count; i++) {
        if (try_key(repository, &keys->items[i].id, options->password, error) == 0) {
            if (read_config(repository, error) == 0)
                return 0;
            if (keys->count == 1 || error->code == ERROR_NOT_FOUND)
                return complete_creation(repository, options->may_create, error);
        }
        if (error->code != ERROR_DENIED && error->code != ERROR_CORRUPT)
            break;
    }
    return -1;
}

static int open_or_create(struct repository *repository, const struct repository_options *options,
                          struct error *error)
{
    struct stored_files keys;
    if (stored_list(repository, STORED_KEY, &keys, error) < 0)
        return -1;
    if (keys.count > 0) {
        int result = open_with_keys(repository, &keys, options, error);
        stored_files_fini(&keys);
        return result;
    }
    if (check_vacant(repository, error) < 0)
        return -1;
    if (!options->may_create)
        return not_found(repository, error);
    if (create_key(repository, options->password, error) < 0 ||
        create_config(repository, error) < 0)
        return error_prefix(error, "cannot create the repository");
    return 0;
}

int repository_open(struct storage *storage, const struct repository_options *options,
                    struct repository **ret_repository, struct error *error)
{
    if (storage_check_path(options->path, error) < 0)
        return -1;
    if (options->password == NULL || options->password[0] == '\0')
        return error_set(error, ERROR_INVALID, "the password of the repository is empty");
    struct repository *repository = MEM_NEW(struct repository);
    repository->storage = storage;
    repository->lock_wait_ms = options->lock_wait_ms;
    TEXT_FORMAT(repository->prefix, "%s%s", options->path, options->path[0] != '\0' ? "/" : "");
    codec_init(&repository->codec);
    if (open_or_create(repository, options, error) < 0) {
        repository_close(repository);
        return -1;
    }
    *ret_repository = repository;
    return 0;
}

void repository_close(struct repository *repository)
{
    if (repository == NULL)
        return;
    codec_fini(&repository->codec);
    mem_free(repository);
}

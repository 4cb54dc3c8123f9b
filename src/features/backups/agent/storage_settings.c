/* Decodes the settings of off-site backups, and opens their storage and its repositories. */
#include "src/features/backups/agent/storage_settings.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "api/vault.h"
#include "base/address_scope.h"
#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/validation/canonical.h"
#include "pool/child.h"
#include "src/agent/agent_internal.h"
#include "volume/volume.h"

/* ---- Settings */

static const char *const secrets[] = {"password", "accessKeyId", "secretAccessKey", "sessionToken"};
#define SECRETS_COUNT ARRAY_LENGTH(secrets)

json_t *backup_settings_read(struct agent *agent, struct error *error)
{
    const struct store_object *object = core_get(agent->core, MODEL_BACKUP_SETTINGS_KEY);
    if (object == NULL) {
        error_set(error, ERROR_NOT_FOUND,
                  MODEL_BACKUP_NOT_CONFIGURED
                  ". To restore onto a new cluster, add --storage and --password-file instead");
        return NULL;
    }
    json_t *settings = model_body_parse(object->body);
    if (vault_open(&agent->api_host, MODEL_BACKUP_SETTINGS_KEY, settings, error) < 0) {
        error_set(error, ERROR_DENIED,
                  "cannot decrypt the settings; run `shoal backup configure` with the "
                  "storage and the password");
        json_decref(settings);
        return NULL;
    }
    for (size_t i = 0; i < SECRETS_COUNT; i++) {
        buf_auto_t plain = BUF_INIT;
        base64_decode(field_text(json_object_get(settings, "data"), secrets[i]), &plain);
        json_object_set_new(settings, secrets[i], json_string(buf_text(&plain)));
    }
    json_object_del(settings, "data");
    return settings;
}

int backup_settings_seal(struct agent *agent, const json_t *settings, struct buf *body,
                         struct error *error)
{
    json_t *stored = json_deep_copy(settings), *data = json_object();
    size_t size_bytes = 0;
    for (size_t i = 0; i < SECRETS_COUNT; i++) {
        buf_auto_t encoded = BUF_INIT;
        base64_encode(bytes_of_string(field_text(settings, secrets[i])), &encoded);
        if (encoded.size_bytes > 0)
            json_object_set_new(data, secrets[i], json_string(buf_text(&encoded)));
        json_object_del(stored, secrets[i]);
    }
    json_object_set_new(stored, "data", data);
    MEM_AUTO char *text = model_dump_generated(stored, &size_bytes);
    int result = vault_seal(&agent->api_host, MODEL_BACKUP_SETTINGS_KEY,
                            (struct bytes){(const uint8_t *)text, size_bytes}, body, error);
    explicit_bzero(text, size_bytes);
    json_decref(stored);
    return result;
}

/* ---- The storage */

static const char *optional(const json_t *settings, const char *name)
{
    const char *text = field_text(settings, name);
    return text[0] != '\0' ? text : NULL;
}

static bool share_disk(const char *path, const char *other_path)
{
    struct stat one, other;
    return stat(path, &one) == 0 && stat(other_path, &other) == 0 && one.st_dev == other.st_dev;
}

/* Splits `text` at its first slash, and returns what follows, or NULL. */
static char *split(char *text)
{
    char *slash = text != NULL ? strchr(text, '/') : NULL;
    if (slash == NULL)
        return NULL;
    *slash = '\0';
    return slash + 1;
}

/* Parses "s3:[SCHEME://]HOST/BUCKET[/PREFIX]", as restic does. */
static int open_s3(struct target *target, const json_t *settings, const atomic_bool *cancelled,
                   struct error *error)
{
    const char *rest = target->url + strlen("s3:");
    struct buf url = BUF_INIT;
    buf_printf(&url, "%s%s", strstr(rest, "://") == NULL ? "https://" : "", rest);
    MEM_AUTO char *endpoint = (char *)buf_take(&url, &(size_t){0});
    char *bucket = split(strstr(endpoint, "://") + 3), *prefix = split(bucket);
    const struct storage_options options = {
        .s3 = {.endpoint = endpoint,
               .bucket = bucket,
               .prefix = prefix,
               .region = optional(settings, "region"),
               .access_key_id = optional(settings, "accessKeyId"),
               .secret_access_key = optional(settings, "secretAccessKey"),
               .session_token = optional(settings, "sessionToken"),
               .ca_pem = optional(settings, "ca"),
               .scopes = ADDRESS_SCOPES_ALL},
        .cancelled = cancelled};
    int result = -1;
    if (bucket == NULL || strchr(rest, '@') != NULL)
        error_set(error, ERROR_INVALID,
                  "the storage must be s3:https://HOST/BUCKET[/PREFIX], without credentials");
    else if (options.s3.access_key_id == NULL || options.s3.secret_access_key == NULL)
        error_set(error, ERROR_INVALID,
                  "S3 needs credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    else
        result = storage_open(&options, &target->storage, error);
    return result;
}

int target_open(const struct agent *agent, const json_t *settings, const atomic_bool *cancelled,
                struct target *ret_target, struct error *error)
{
    const char *url = field_text(settings, "url");
    *ret_target = (struct target){.url = url, .password = field_text(settings, "password")};
    if (ret_target->password[0] == '\0')
        return error_set(error, ERROR_INVALID, "a password is required; use --password-file");
    if (string_has_prefix(url, "s3:"))
        return open_s3(ret_target, settings, cancelled, error);
    if (url[0] != '/')
        return error_set(error, ERROR_INVALID,
                         "the storage must be s3:https://HOST/BUCKET[/PREFIX] or the absolute path "
                         "of a directory");
    if (!pool_await_path(url, UINT64_MAX, cancelled))
        return error_set(error, ERROR_UNAVAILABLE, "canceled while waiting for the file system");
    ret_target->is_on_local_disk =
        share_disk(url, "/") || share_disk(url, agent->options->data_dir);
    const struct storage_options options = {
        .directory = url,
        .free_level = ret_target->is_on_local_disk ? SPACE_COPIES : SPACE_NONE,
        .cancelled = cancelled};
    return storage_open(&options, &ret_target->storage, error);
}

static void forget_list(struct target *target)
{
    repository_snapshots_fini(&target->snapshots);
    mem_free(target->marks.items);
    target->snapshots = (struct repository_snapshots){.count = 0};
    target->marks = (struct model_backup_marks){.count = 0};
}

void target_close(struct target *target)
{
    forget_list(target);
    repository_close(target->repository);
    storage_close(target->storage);
}

int target_enter(struct target *target, const char *path, bool may_create, struct error *error)
{
    const struct repository_options options = {.path = path,
                                               .password = target->password,
                                               .may_create = may_create,
                                               .lock_wait_ms = target->lock_wait_ms};
    forget_list(target);
    repository_close(target->repository);
    target->repository = NULL;
    if (repository_open(target->storage, &options, &target->repository, error) == 0)
        return 0;
    if (error->code == ERROR_NOT_FOUND && string_equal(path, TARGET_CLUSTER_PATH))
        return error_set(error, ERROR_NOT_FOUND, "%s has no backups%s", target->url,
                         target->url[0] == '/' ? "; is it mounted on this node?"
                                               : "; see `shoal backup configure`");
    return -1;
}

static uint64_t number_tag(const struct repository_snapshot *snapshot, const char *key, int base)
{
    const char *value = repository_snapshot_tag(snapshot, key);
    return value != NULL ? strtoull(value, NULL, base) : 0;
}

int target_list(struct target *target, struct error *error)
{
    forget_list(target);
    if (repository_list(target->repository, &target->snapshots, error) < 0)
        return -1;
    target->marks.count = target->snapshots.count;
    target->marks.items = MEM_NEW_ARRAY(struct model_backup_mark, target->marks.count + 1);
    for (size_t i = 0; i < target->marks.count; i++) {
        const struct repository_snapshot *snapshot = &target->snapshots.items[i];
        target->marks.items[i] = (struct model_backup_mark){
            .subject = number_tag(snapshot, "subject", 16),
            .epoch = number_tag(snapshot, "epoch", 10),
            .sequence = number_tag(snapshot, "sequence", 10),
            .series = number_tag(snapshot, "series", 16),
            .run_wall_ms = number_tag(snapshot, "run", 10),
            .is_requested = target_has_tag(snapshot, "scheduled", "false")};
    }
    return 0;
}

void target_volume_path(const struct model_key *claim, const char *cluster, struct buf *path)
{
    buf_printf(path, "volumes/%s/%s", claim->namespace_name, claim->name);
    if (cluster != NULL)
        buf_printf(path, "/%.*s", MODEL_BACKUP_CLUSTER_CHARS, cluster);
}

/* ---- Tags */

void target_add_tag(json_t *tags, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    json_array_append_new(tags, json_vsprintf(format, arguments));
    va_end(arguments);
}

void target_add_mark(json_t *tags, const struct model_backup_mark *mark)
{
    target_add_tag(tags, "subject=%016" PRIx64, mark->subject);
    target_add_tag(tags, "epoch=%" PRIu64, mark->epoch);
    target_add_tag(tags, "sequence=%" PRIu64, mark->sequence);
    target_add_tag(tags, "series=%016" PRIx64, mark->series);
    target_add_tag(tags, "run=%" PRIu64, mark->run_wall_ms);
    target_add_tag(tags, "scheduled=%s", mark->is_requested ? "false" : "true");
}

bool target_has_tag(const struct repository_snapshot *snapshot, const char *key, const char *value)
{
    size_t length = strlen(key);
    for (char *const *tag = snapshot->tags; *tag != NULL; tag++)
        if (strncmp(*tag, key, length) == 0 && (*tag)[length] == '=' &&
            string_equal(*tag + length + 1, value))
            return true;
    return false;
}

int target_store(struct target *target, struct repository_backup_options options,
                 const json_t *tags, struct repository_backup_result *ret_result,
                 struct error *error)
{
    MEM_AUTO const char **texts = MEM_NEW_ARRAY(const char *, json_array_size(tags) + 1);
    for (size_t i = 0; i < json_array_size(tags); i++)
        texts[i] = json_text(json_array_get(tags, i));
    options.tags = texts;
    return repository_backup(target->repository, &options, ret_result, error);
}

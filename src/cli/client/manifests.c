#include "src/cli/client/manifests.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/yaml_reader.h"
#include "model/schema/unsupported_kinds.h"
#include "model/units/display.h"
#include "src/cli/client/catalog.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"

#define READ_BYTES 65536

/* ---- Finding files */

static bool is_manifest_name(const char *name)
{
    static const char *const ends[] = {".yaml", ".yml", ".json"};
    size_t length = strlen(name);
    for (size_t i = 0; i < ARRAY_LENGTH(ends); i++)
        if (length > strlen(ends[i]) && string_equal(name + length - strlen(ends[i]), ends[i]))
            return name[0] != '.';
    return false;
}

static int add_file(struct manifests *manifests, const char *path, struct error *error)
{
    if (manifests->files_count == MANIFEST_FILES_MAX)
        return error_set(error, ERROR_LIMIT, "too many manifest files: the limit is %d",
                         MANIFEST_FILES_MAX);
    MEM_GROW(manifests->files, manifests->files_count, manifests->files_capacity);
    manifests->files[manifests->files_count++] = mem_strdup(path);
    return 0;
}

static int choose(const struct dirent *entry)
{
    return is_manifest_name(entry->d_name);
}

static int add_directory(struct manifests *manifests, const char *directory, struct error *error)
{
    struct dirent **entries = NULL;
    int count = scandir(directory, &entries, choose, alphasort);
    if (count < 0)
        return error_set_errno(error, errno, "cannot read %s", directory);
    int result = 0;
    if (count == 0)
        result = error_set(error, ERROR_NOT_FOUND,
                           "%s: the directory has no *.yaml, *.yml or *.json files", directory);
    for (int i = 0; i < count; i++) {
        buf_auto_t path = BUF_INIT;
        buf_printf(&path, "%s%s%s", directory, directory[strlen(directory) - 1] == '/' ? "" : "/",
                   entries[i]->d_name);
        if (result == 0)
            result = add_file(manifests, buf_text(&path), error);
        free(entries[i]);
    }
    free(entries);
    return result;
}

static int find_files(const struct cli_arguments *arguments, struct manifests *manifests,
                      struct error *error)
{
    for (size_t i = 0; i < cli_values_count(arguments, "filename"); i++) {
        const char *path = cli_value_at(arguments, "filename", i);
        struct stat info = {.st_mode = 0};
        if (!string_equal(path, "-") && stat(path, &info) < 0)
            return error_set_errno(error, errno, "%s", path[0] != '\0' ? path : "''");
        bool directory = S_ISDIR(info.st_mode);
        if ((directory ? add_directory : add_file)(manifests, path, error) < 0)
            return -1;
    }
    return 0;
}

/* ---- Reading */

static int reject_size(const char *name, uint64_t size_bytes, struct error *error)
{
    char size[MODEL_AMOUNT_TEXT_BYTES_MAX];
    char limit[MODEL_AMOUNT_TEXT_BYTES_MAX];
    (void)model_amount_bytes(MODEL_LIMITS_DEFAULT.size_bytes_max, limit);
    if (size_bytes == 0)
        return error_set(error, ERROR_LIMIT, "%s: the manifest is larger than the limit of %s",
                         name, limit);
    return error_set(error, ERROR_LIMIT, "%s: the file is %s, but the limit for a manifest is %s",
                     name, model_amount_bytes(size_bytes, size), limit);
}

/* Reads a stream of unknown size, such as a pipe. */
static int read_stream(FILE *stream, const char *name, struct buf *text, struct error *error)
{
    char piece[READ_BYTES];
    size_t size_bytes = 0;
    while ((size_bytes = fread(piece, 1, sizeof(piece), stream)) > 0) {
        buf_append(text, piece, size_bytes);
        if (text->size_bytes > MODEL_LIMITS_DEFAULT.size_bytes_max || text->overflowed)
            return reject_size(name, 0, error);
    }
    return ferror(stream) != 0 ? error_set_errno(error, errno, "cannot read %s", name) : 0;
}

static int read_manifest(const char *path, struct buf *text, struct error *error)
{
    struct stat info;
    FILE *file = fopen(path, "rbe");
    if (file == NULL)
        return error_set_errno(error, errno, "cannot read %s", path);
    int result = 0;
    if (fstat(fileno(file), &info) < 0)
        result = error_set_errno(error, errno, "cannot read %s", path);
    else if (S_ISDIR(info.st_mode))
        result = error_set(error, ERROR_INVALID, "%s is a directory", path);
    else if (info.st_size > 0 && (uint64_t)info.st_size > MODEL_LIMITS_DEFAULT.size_bytes_max)
        result = reject_size(path, (uint64_t)info.st_size, error);
    else
        result = read_stream(file, path, text, error);
    (void)fclose(file);
    return result;
}

/* ---- Validation */

static void note_warning(struct manifests *manifests, const struct model_issue *issue)
{
    struct buf text = BUF_INIT;
    size_t size_bytes = 0;
    model_issue_format(issue, NULL, &text);
    MEM_GROW(manifests->warnings, manifests->warnings_count, manifests->warnings_capacity);
    manifests->warnings[manifests->warnings_count++] = (char *)buf_take(&text, &size_bytes);
}

bool manifests_has_warning(const struct manifests *manifests, const char *warning)
{
    for (size_t i = 0; i < manifests->warnings_count; i++)
        if (string_equal(manifests->warnings[i], warning))
            return true;
    return false;
}

static void print_issues(struct cli *cli, struct manifests *manifests,
                         const struct model_issues *issues, const char *name)
{
    for (size_t i = 0; i < issues->count; i++) {
        buf_auto_t text = BUF_INIT;
        buf_auto_t plain = BUF_INIT;
        model_issue_format(&issues->items[i], name, &text);
        output_plain(&plain, buf_text(&text));
        fprintf(cli->io.err, "%s\n", buf_text(&plain));
        if (issues->items[i].warning)
            note_warning(manifests, &issues->items[i]);
    }
    if (issues->dropped_count > 0)
        fprintf(cli->io.err, "%s: and %zu more\n", name, issues->dropped_count);
}

static const struct manifest_object *find(const struct manifests *manifests,
                                          const struct model_key *key)
{
    for (size_t i = 0; i < manifests->count; i++) {
        const struct model_key *other = &manifests->items[i].object.key;
        if (other->kind == key->kind && string_equal(other->type, key->type) &&
            string_equal(other->name, key->name) &&
            string_equal(other->namespace_name, key->namespace_name))
            return &manifests->items[i];
    }
    return NULL;
}

static int check_object(const struct manifests *manifests, const struct model_object *object,
                        const char *namespace_wanted, struct error *error)
{
    const struct manifest_object *other = find(manifests, &object->key);
    buf_auto_t title = BUF_INIT;
    if (object->key.type[0] != '\0')
        buf_printf(&title, "%s/%s", field_text(object->source, "kind"), object->key.name);
    else
        resource_title(model_kind_info(object->key.kind), object->key.name, &title);
    int result = 0;
    if (other != NULL)
        result = error_set(error, ERROR_EXISTS, "%s is also in %s", buf_text(&title), other->file);
    else if (namespace_wanted != NULL && object->key.namespace_name[0] != '\0' &&
             !string_equal(namespace_wanted, object->key.namespace_name))
        result = error_set(
            error, ERROR_INVALID,
            "metadata.namespace: %s is in namespace %s, which does not match --namespace %s",
            buf_text(&title), object->key.namespace_name, namespace_wanted);
    else if (manifests->count >= MANIFEST_OBJECTS_MAX)
        result = error_set(error, ERROR_LIMIT, "too many objects: the limit is %d",
                           MANIFEST_OBJECTS_MAX);
    return result;
}

/* Moves one file's objects into `manifests`. */
static bool take_objects(struct cli *cli, struct manifests *manifests,
                         struct model_objects *objects, const char *file,
                         const char *namespace_wanted)
{
    const char *name = string_equal(file, "-") ? "stdin" : file;
    bool good = true;
    for (size_t i = 0; i < objects->count; i++) {
        struct error error = ERROR_INIT;
        struct model_object *object = &objects->items[i];
        if (check_object(manifests, object, namespace_wanted, &error) < 0) {
            fprintf(cli->io.err, "%s:%u:%u: %s\n", name, object->position.line,
                    object->position.column, error.message);
            model_object_fini(object);
            good = false;
            continue;
        }
        MEM_GROW(manifests->items, manifests->count, manifests->capacity);
        manifests->items[manifests->count++] =
            (struct manifest_object){.object = *object, .file = name};
    }
    objects->count = 0; /* Ownership has moved. */
    return good;
}

static bool is_compose_file(const struct buf *text)
{
    struct model_documents documents;
    if (model_documents_parse(buf_text(text), text->size_bytes, &MODEL_LIMITS_DEFAULT, &documents,
                              &ERROR_INIT) < 0)
        return false;
    const json_t *first = documents.count > 0 ? documents.items[0].json : NULL;
    const bool is_compose =
        json_object_get(first, "kind") == NULL &&
        (json_object_get(first, "services") != NULL || json_object_get(first, "include") != NULL);
    model_documents_fini(&documents);
    return is_compose;
}

static bool load_file(struct cli *cli, struct manifests *manifests, const char *file,
                      const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    buf_auto_t text = BUF_INIT;
    struct model_objects objects;
    struct model_issues issues;
    bool standard = string_equal(file, "-");
    if ((standard ? read_stream(cli->io.in, "stdin", &text, &error)
                  : read_manifest(file, &text, &error)) < 0) {
        cli_fail(cli, &error);
        return false;
    }
    bool good = model_load(buf_text(&text), text.size_bytes, resource_namespace(arguments), NULL,
                           &objects, &issues) == 0;
    if (!good && is_compose_file(&text)) {
        error_set(&error, ERROR_INVALID,
                  "%s is a Compose file, not a Kubernetes manifest; `shoal up -f %s` deploys it, "
                  "and `shoal down -f %s` removes it",
                  standard ? "stdin" : file, file, file);
        cli_fail(cli, &error);
    } else {
        print_issues(cli, manifests, &issues, standard ? "stdin" : file);
    }
    if (good)
        good = take_objects(cli, manifests, &objects, file, cli_value(arguments, "namespace"));
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    return good;
}

/* ---- Custom objects */

const struct model_kind_info *manifest_kind(const struct manifest_object *item)
{
    return item->custom_kind != NULL ? item->custom_kind : model_kind_info(item->object.key.kind);
}

static int resolve_custom(struct cli *cli, const struct cli_arguments *arguments,
                          struct manifest_object *item, struct error *error)
{
    const char *api_version = field_text(item->object.source, "apiVersion");
    const char *kind = field_text(item->object.source, "kind");
    if (catalog_find_api(cli, api_version, kind) == NULL && catalog_load(cli, arguments, error) < 0)
        return -1;
    item->custom_kind = catalog_find_api(cli, api_version, kind);
    const char *instead = model_unsupported_advice(kind);
    if (item->custom_kind == NULL)
        return error_set(
            error, ERROR_NOT_FOUND, "%s:%u:%u: the cluster has no kind %.80s in %.200s; %s",
            item->file, item->object.position.line, item->object.position.column, kind, api_version,
            instead != NULL ? instead : "apply its CustomResourceDefinition first");
    if (!item->custom_kind->namespaced)
        item->object.key.namespace_name[0] = '\0';
    return 0;
}

/* Finds the kinds of custom objects, among the definitions in the manifests or in the cluster. */
static int resolve_all_custom(struct cli *cli, const struct cli_arguments *arguments,
                              struct manifests *manifests, struct error *error)
{
    for (size_t i = 0; i < manifests->count; i++) {
        const struct model_object *object = &manifests->items[i].object;
        if (!model_kind_info(object->key.kind)->defines_resource)
            continue;
        json_auto_t *definition = model_stored_parse(object->canonical, object->size_bytes);
        catalog_add_definition(cli, definition);
    }
    for (size_t i = 0; i < manifests->count; i++)
        if (manifest_kind(&manifests->items[i])->is_custom &&
            resolve_custom(cli, arguments, &manifests->items[i], error) < 0)
            return -1;
    return 0;
}

/* ---- All files */

/* Sorts by apply priority, otherwise keeping the file order. */
static void put_in_order(struct manifests *manifests)
{
    struct manifest_object *order = MEM_NEW_ARRAY(struct manifest_object, manifests->count + 1);
    size_t count = 0;
    for (int priority = MODEL_APPLY_PRIORITY_MAX; priority >= 0; priority--)
        for (size_t i = 0; i < manifests->count; i++)
            if (model_kind_info(manifests->items[i].object.key.kind)->apply_priority == priority)
                order[count++] = manifests->items[i];
    mem_free(manifests->items);
    manifests->items = order;
    manifests->capacity = manifests->count + 1;
}

int manifests_load(struct cli *cli, const struct cli_arguments *arguments,
                   struct manifests *ret_manifests)
{
    struct error error = ERROR_INIT;
    bool good = true;
    *ret_manifests = (struct manifests){.items = NULL};
    if (find_files(arguments, ret_manifests, &error) < 0)
        return cli_fail(cli, &error);
    for (size_t i = 0; i < ret_manifests->files_count; i++)
        good = load_file(cli, ret_manifests, ret_manifests->files[i], arguments) && good;
    if (good && ret_manifests->count == 0) {
        error_set(&error, ERROR_INVALID, "no objects found in the files passed to -f");
        return cli_fail(cli, &error);
    }
    if (good && resolve_all_custom(cli, arguments, ret_manifests, &error) < 0)
        return cli_fail(cli, &error);
    put_in_order(ret_manifests);
    return good ? CLI_OK : CLI_FAILURE;
}

void manifests_fini(struct manifests *manifests)
{
    for (size_t i = 0; i < manifests->count; i++)
        model_object_fini(&manifests->items[i].object);
    mem_free(manifests->items);
    for (size_t i = 0; i < manifests->files_count; i++)
        mem_free(manifests->files[i]);
    mem_free(manifests->files);
    for (size_t i = 0; i < manifests->warnings_count; i++)
        mem_free(manifests->warnings[i]);
    mem_free(manifests->warnings);
    *manifests = (struct manifests){.items = NULL};
}

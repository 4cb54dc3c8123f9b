#include "src/features/backups/cli/backup_objects.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "model/object/volume.h"
#include "model/units/timestamp.h"
#include "src/cli/arguments.h"
#include "src/cli/client/catalog.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"
#include "src/features/backups/model/backup.h"

struct selection {
    struct cli *cli;
    const struct cli_arguments *arguments;
    const json_t *lines;        /* Of an off-site backup, or NULL. */
    struct resources resources; /* Empty selects every kind. */
    const char *namespace_name; /* NULL selects every namespace. */
    bool found[RESOURCES_MAX];
    struct backup_objects *objects;
    const json_t *line; /* Of the object that is being visited, or NULL. */
    json_t *statuses;   /* The stored statuses by key, each with the time of its write. */
    json_t *bindings;   /* The specs of a file's VolumeBindings, by key. */
    json_t *holders;    /* The PVC of each volume that is on a node, by the volume's key. */
};

static bool is_in_scope(const struct selection *selection, const struct model_key *key)
{
    if (selection->namespace_name == NULL)
        return true;
    if (key->namespace_name[0] != '\0')
        return string_equal(key->namespace_name, selection->namespace_name);
    return selection->resources.count > 0 || (model_kind_info(key->kind)->defines_namespace &&
                                              string_equal(key->name, selection->namespace_name));
}

static bool matches(struct selection *selection, struct backup_object *object)
{
    bool matched = selection->resources.count == 0;
    if (!is_in_scope(selection, &object->key))
        return false;
    for (size_t i = 0; i < selection->resources.count; i++) {
        const struct resource *resource = &selection->resources.items[i];
        if (resource->kind->kind != object->key.kind ||
            (resource->kind->is_custom &&
             !string_equal(resource->kind->key_type, object->key.type)) ||
            (resource->name != NULL && !string_equal(resource->name, object->key.name)))
            continue;
        matched = selection->found[i] = true;
        object->is_named = object->is_named || resource->name != NULL;
    }
    return matched;
}

static void visit(void *context, const char *key, const uint8_t uid[static 16],
                  wall_ms_t created_wall_ms, wall_ms_t written_wall_ms, json_t *json,
                  bool is_sealed)
{
    struct selection *selection = context;
    struct backup_objects *objects = selection->objects;
    struct backup_object object = {.json = json,
                                   .written_wall_ms = written_wall_ms,
                                   .is_sealed = is_sealed,
                                   .created_wall_ms = created_wall_ms,
                                   .volume = field_at(selection->line, "volume"),
                                   .is_generated = model_uid_is_generated(uid)};
    char volume_key[MODEL_KEY_TEXT_BYTES_MAX];
    memcpy(object.uid, uid, sizeof(object.uid));
    if (model_binding_volume_key(key, volume_key))
        json_object_set(selection->bindings, key, json_object_get(json, "spec"));
    if (model_status_is_key(key) &&
        string_has_prefix(field_text(json, "object"), MODEL_CUSTOM_PREFIX))
        json_object_set_new(selection->statuses, key,
                            json_pack("[O, I]", json, (json_int_t)written_wall_ms));
    if (!model_key_parse(key, &object.key) || !model_kind_info(object.key.kind)->writable)
        return;
    object.is_implied = !matches(selection, &object);
    const struct model_kind_info *kind = model_kind_info(object.key.kind);
    if (object.is_implied && !kind->defines_namespace && !kind->defines_resource)
        return;
    json_incref(json);
    MEM_GROW(objects->items, objects->count, objects->capacity);
    objects->items[objects->count++] = object;
}

static void visit_definition(void *context, const char *key, const uint8_t uid[static 16],
                             wall_ms_t created_wall_ms, wall_ms_t written_wall_ms, json_t *json,
                             bool is_sealed)
{
    const struct selection *selection = context;
    const struct model_kind_info *kind = model_key_kind(key);
    if (kind != NULL && kind->defines_resource)
        catalog_add_definition(selection->cli, json);
}

static int read_backup(struct selection *selection,
                       void (*take)(void *context, const char *key, const uint8_t uid[static 16],
                                    wall_ms_t created_wall_ms, wall_ms_t written_wall_ms,
                                    json_t *json, bool is_sealed),
                       struct error *error)
{
    const struct cli_arguments *arguments = selection->arguments;
    if (selection->lines == NULL && cli_require_agent_code(selection->cli, error) < 0)
        return -1;
    if (selection->lines == NULL)
        return selection->cli->program->backup_each_object(
            cli_operand(arguments, 0), cli_value(arguments, "data-dir"), take, selection, error);
    for (size_t i = 0; i < json_array_size(selection->lines); i++) {
        const json_t *line = json_array_get(selection->lines, i);
        uint8_t uid[16] = {0};
        (void)model_uid_parse(field_text(line, "uid"), uid);
        selection->line = line;
        take(selection, field_text(line, "key"), uid, (wall_ms_t)field_number(line, "created", 0),
             (wall_ms_t)field_number(line, "written", 0), field_at(line, "object"),
             field_true(line, "sealed"));
    }
    return 0;
}

/* The body of a custom object can have a status too, and can supersede the stored one. */
static void attach_status(const struct selection *selection, struct backup_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], uid[MODEL_UID_TEXT_BYTES];
    const json_t *record = json_object_get(
        selection->statuses,
        model_status_key(object->key.namespace_name, model_uid_format(object->uid, uid), key));
    const uint64_t superseded_hlc = strtoull(field_text(object->json, "shoal.status"), NULL, 10);
    const bool counts = record != NULL && (uint64_t)json_integer_value(json_array_get(record, 1)) !=
                                              superseded_hlc >> 16;
    const json_t *source = counts ? json_array_get(record, 0) : object->json;
    if (!model_kind_info(object->key.kind)->is_custom)
        return;
    object->status = json_pack("{s:O, s:O}", "apiVersion", json_object_get(source, "apiVersion"),
                               "status", json_object_get(source, "status"));
    if (json_equal(json_object_get(source, "apiVersion"),
                   json_object_get(object->json, "apiVersion")))
        json_object_set(object->json, "status", json_object_get(object->status, "status"));
}

static void note_holder(const struct selection *selection, const char *volume,
                        const struct model_key *pvc)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUME, "", volume))
        return;
    model_key_format(&key, text);
    json_object_set_new(
        selection->holders, text,
        json_pack("{s:s, s:s}", "namespace", pvc->namespace_name, "name", pvc->name));
}

/* A PVC from a file names the existing volume that it had reserved, or the shared one that it was
 * bound to, as in an off-site backup. It could otherwise get the volume of another PVC. A PVC whose
 * volume is on a node may be skipped, so there it is the volume that names the PVC. */
static void attach_volume_name(const struct selection *selection, struct backup_object *object)
{
    char pvc[MODEL_KEY_TEXT_BYTES_MAX], key[MODEL_KEY_TEXT_BYTES_MAX];
    char own[MODEL_NAME_CHARS_MAX + 1];
    if (!model_backup_is_claim(model_kind_info(object->key.kind)))
        return;
    if (field_at(object->volume, "node") != NULL && !field_true(object->volume, "remote"))
        note_holder(selection, field_text(object->volume, "name"), &object->key);
    model_key_format(&object->key, pvc);
    const json_t *spec =
        model_binding_key(pvc, object->uid, key) ? json_object_get(selection->bindings, key) : NULL;
    if (spec != NULL && !field_true(spec, "anywhere")) {
        note_holder(selection, field_text(spec, "volume"), &object->key);
        return;
    }
    if (spec == NULL && model_reservation_key(pvc, object->uid, key))
        spec = json_object_get(selection->bindings, key);
    model_binding_volume_name(object->uid, own);
    if (spec != NULL &&
        (field_true(spec, "external") || !string_equal(field_text(spec, "volume"), own)))
        json_object_set(json_object_get(object->json, "spec"), "volumeName",
                        json_object_get(spec, "volume"));
}

static void attach_holder(const struct selection *selection, struct backup_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    model_key_format(&object->key, key);
    if (field_at(object->json, "spec.claimRef.name") == NULL)
        object->claim_ref = json_incref(json_object_get(selection->holders, key));
}

/* The name of a definition has a dot, and that of a namespace does not. */
static void drop_unused_implied(struct backup_objects *objects)
{
    json_auto_t *used = json_object();
    size_t kept_count = 0;
    for (size_t i = 0; i < objects->count; i++) {
        const struct backup_object *object = &objects->items[i];
        json_object_set_new(used, object->key.namespace_name, json_true());
        json_object_set_new(used, field_text(object->json, "shoal.definition"), json_true());
    }
    for (size_t i = 0; i < objects->count; i++) {
        const struct backup_object *object = &objects->items[i];
        if (object->is_implied && json_object_get(used, object->key.name) == NULL)
            json_decref(object->json);
        else
            objects->items[kept_count++] = *object;
    }
    objects->count = kept_count;
}

static int check_found(const struct selection *selection, struct error *error)
{
    for (size_t i = 0; i < selection->resources.count; i++) {
        const struct resource *resource = &selection->resources.items[i];
        bool is_namespaced = resource->kind->namespaced && selection->namespace_name != NULL;
        if (resource->name != NULL && !selection->found[i])
            return error_set(error, ERROR_NOT_FOUND,
                             "the backup has no %s %s%s%s; use --list to see its contents",
                             resource->kind->singular, resource->name,
                             is_namespaced ? " in namespace " : "",
                             is_namespaced ? selection->namespace_name : "");
    }
    return 0;
}

/* A kind that is not built in takes another pass over the backup, which has its definition. */
static int parse_operands(struct selection *selection, const struct cli_arguments *operands,
                          struct error *error)
{
    struct error unknown = ERROR_INIT;
    if (operands->operands_count == 0 ||
        resources_parse(operands, &selection->resources, &unknown) == 0)
        return 0;
    resources_fini(&selection->resources);
    if (unknown.code == ERROR_NOT_FOUND && read_backup(selection, visit_definition, error) < 0)
        return -1;
    return resources_resolve(selection->cli, operands, &selection->resources, error);
}

static int parse_selection(struct selection *selection, struct error *error)
{
    const struct cli_arguments *arguments = selection->arguments;
    MEM_AUTO struct cli_arguments *rest = MEM_NEW(struct cli_arguments);
    *rest = *arguments;
    if (!selection->objects->is_offsite) {
        rest->operands++;
        rest->operands_count--;
    }
    int result = parse_operands(selection, rest, error);
    /* Without a namespace option, only --list without object names covers every namespace. */
    bool has_names = selection->resources.count > 0 && selection->resources.items[0].name != NULL;
    if (cli_flag(arguments, "all-namespaces", false))
        selection->namespace_name = NULL;
    else if (cli_flag(arguments, "list", false) && !has_names)
        selection->namespace_name = cli_value(arguments, "namespace");
    else
        selection->namespace_name = resource_namespace(arguments);
    return result;
}

int backup_objects_select(struct cli *cli, const struct cli_arguments *arguments,
                          const json_t *lines, struct backup_objects *ret_objects,
                          struct error *error)
{
    struct selection selection = {.cli = cli,
                                  .arguments = arguments,
                                  .lines = lines,
                                  .objects = ret_objects,
                                  .statuses = json_object(),
                                  .bindings = json_object(),
                                  .holders = json_object()};
    *ret_objects =
        (struct backup_objects){.is_offsite = lines != NULL,
                                .cluster = field_text(json_array_get(lines, 0), "cluster"),
                                .failures = json_object()};
    int result = parse_selection(&selection, error);
    if (result == 0)
        result = read_backup(&selection, visit, error);
    if (result > 0) {
        fprintf(cli->io.err, "Warning: %s\n", error->message);
        ret_objects->skipped_count++;
    }
    if (result >= 0)
        result = check_found(&selection, error);
    drop_unused_implied(ret_objects);
    for (size_t i = 0; i < ret_objects->count; i++) {
        attach_status(&selection, &ret_objects->items[i]);
        attach_volume_name(&selection, &ret_objects->items[i]);
    }
    for (size_t i = 0; i < ret_objects->count; i++)
        attach_holder(&selection, &ret_objects->items[i]);
    json_decref(selection.holders);
    json_decref(selection.bindings);
    json_decref(selection.statuses);
    resources_fini(&selection.resources);
    catalog_free(cli->catalog); /* The cluster may serve other versions than the backup has. */
    cli->catalog = NULL;
    return result;
}

void backup_objects_fini(struct backup_objects *objects)
{
    for (size_t i = 0; i < objects->count; i++) {
        json_decref(objects->items[i].json);
        json_decref(objects->items[i].status);
        json_decref(objects->items[i].claim_ref);
        json_decref(objects->items[i].snapshot);
    }
    mem_free(objects->items);
    json_decref(objects->failures);
}

const struct model_kind_info *backup_object_kind(struct cli *cli,
                                                 const struct backup_object *object)
{
    const struct model_kind_info *kind = model_kind_info(object->key.kind);
    return kind->is_custom ? catalog_add_stored(cli, object->json) : kind;
}

static void print_table(struct cli *cli, const struct backup_objects *objects)
{
    table_auto_t table = TABLE_INIT;
    buf_auto_t title = BUF_INIT;
    TABLE_COLUMNS(&table, "NAMESPACE", "OBJECT", "LAST WRITTEN", "NOTE");
    for (size_t i = 0; i < objects->count; i++) {
        const struct backup_object *object = &objects->items[i];
        char written[TIMESTAMP_TEXT_BYTES_MAX];
        if (object->is_implied)
            continue;
        buf_clear(&title);
        resource_title(backup_object_kind(cli, object), object->key.name, &title);
        table_cell(&table, TONE_NONE, "%s", object->key.namespace_name);
        table_cell(&table, TONE_BOLD, "%s", buf_text(&title));
        table_cell(&table, TONE_NONE, "%s", timestamp_format(object->written_wall_ms, written));
        table_cell(&table, TONE_DIM, "%s",
                   object->is_sealed      ? "cannot be decrypted"
                   : object->is_generated ? "generated"
                                          : "");
    }
    table_print_or(&table, cli, cli->io.err, "No matching objects found in the backup.");
}

int backup_objects_print(struct cli *cli, const struct cli_arguments *arguments,
                         const struct backup_objects *objects)
{
    struct error error = ERROR_INIT;
    const char *format = cli_value(arguments, "output");
    if (format == NULL) {
        print_table(cli, objects);
        return CLI_OK;
    }
    json_auto_t *list = json_pack("{s:s, s:s, s:[]}", "apiVersion", "v1", "kind", "List", "items");
    for (size_t i = 0; i < objects->count; i++)
        if (!objects->items[i].is_implied)
            json_array_append(json_object_get(list, "items"), objects->items[i].json);
    int result = output_document(cli, list, string_equal(format, "yaml"), &error);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

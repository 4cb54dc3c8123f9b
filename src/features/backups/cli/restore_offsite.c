/* shoal restore --backup: restores images, then objects, then the data of volumes (docs/adr/0090).
 * Each step skips what exists, so the command can be repeated. */
#include <stdlib.h>
#include <string.h>

#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/backup_entry.h"
#include "model/object/volume_attachment.h"
#include "model/pod/local_image.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/features/backups/cli/offsite.h"

/* ---- Objects that refer to things of the old cluster */

static bool adapt_claim(json_t *object, const json_t *volume)
{
    if (field_true(volume, "remote") ||
        (field_true(volume, "unbound") && field_at(volume, "name") != NULL))
        json_object_set(json_object_get(object, "spec"), "volumeName",
                        json_object_get(volume, "name"));
    return true;
}

/* A restored PVC has a new UID, and Shoal provisions a new PersistentVolume for it. That of a
 * CSI driver still has the data. */
static bool adapt_volume(json_t *object, const json_t *volume)
{
    json_object_del(field_at(object, "spec.claimRef"), "uid");
    return field_at(object, "spec.csi") == NULL ||
           model_driver_is_external(field_text(object, "spec.csi.driver"));
}

/* Each returns false if the object is not restored. */
static bool (*const adapters[MODEL_KINDS_COUNT])(json_t *object, const json_t *volume) = {
    [MODEL_KIND_PERSISTENTVOLUMECLAIM] = adapt_claim,
    [MODEL_KIND_PERSISTENTVOLUME] = adapt_volume,
};

static void adapt_all(json_t *lines)
{
    JSON_ARRAY_FOREACH (line, lines) {
        const struct model_kind_info *kind = model_key_kind(field_text(line, "key"));
        if (kind != NULL && adapters[kind->kind] != NULL &&
            !adapters[kind->kind](field_at(line, "object"), field_at(line, "volume")))
            json_object_del(line, "key");
    }
}

/* ---- Images */

#define NAMESPACE_IMAGE_PREFIX "namespaces.shoal.dev/" /* See image/namespace.h. */

/* Adds the strings that follow `prefix` in a JSON text to `names`, with a tag. Each name has the
 * set of namespaces that use it. */
static void collect_names(const char *text, const char *prefix, const char *namespace_name,
                          json_t *names)
{
    buf_auto_t name = BUF_INIT;
    while ((text = strstr(text, prefix)) != NULL) {
        text += strlen(prefix);
        buf_clear(&name);
        buf_append(&name, text, strcspn(text, "\"@"));
        const char *slash = strrchr(buf_text(&name), '/');
        if (strchr(slash != NULL ? slash : buf_text(&name), ':') == NULL)
            buf_append_text(&name, ":latest");
        if (json_object_get(names, buf_text(&name)) == NULL)
            json_object_set_new(names, buf_text(&name), json_object());
        json_object_set_new(json_object_get(names, buf_text(&name)), namespace_name, json_true());
    }
}

/* Returns the images that containers and volumes name, as they name them. */
static json_t *find_used_images(const struct backup_objects *objects)
{
    json_t *names = json_object();
    for (size_t i = 0; i < objects->count; i++) {
        char *text = json_dump_text(field_at(objects->items[i].json, "spec"), JSON_COMPACT);
        if (text == NULL)
            continue;
        collect_names(text, "\"image\":\"", objects->items[i].key.namespace_name, names);
        collect_names(text, "\"reference\":\"", objects->items[i].key.namespace_name, names);
        free(text);
    }
    return names;
}

/* Returns a new set with the namespace at the start of `name`, if that runs any image. A namespace
 * gets back all of its own images, because its workloads can name them by tag or by digest. */
static json_t *find_owner(json_t *names, const char *name)
{
    size_t length = strcspn(name, "/:");
    json_t *owner = json_object();
    JSON_OBJECT_FOREACH (image, users, names) {
        if (json_object_getn(users, name, length) != NULL)
            json_object_setn_new(owner, name, length, json_true());
    }
    return owner;
}

/* Returns a new set of the namespaces that use the image. A manifest may omit the start of a full
 * name such as "docker.io/library/web:1". */
static json_t *find_users(json_t *names, const char *image)
{
    if (string_has_prefix(image, NAMESPACE_IMAGE_PREFIX))
        return find_owner(names, image + strlen(NAMESPACE_IMAGE_PREFIX));
    json_t *users = json_object();
    while (image != NULL) {
        const char *slash = strchr(image, '/');
        json_object_update(users, json_object_get(names, image));
        image = slash != NULL ? slash + 1 : NULL;
    }
    return users;
}

/* Gives `image` its local name if the backup has a tag of the namespace for it. */
static void localize_image(const json_t *lines, const char *namespace_name, json_t *image)
{
    const char *name = json_text(image);
    buf_auto_t local = BUF_INIT, tag = BUF_INIT;
    if (model_image_is_local(name))
        return;
    const bool has_host = name[strcspn(name, ".:/")] != '/';
    model_image_append_local(&local, name);
    buf_printf(&tag, NAMESPACE_IMAGE_PREFIX "%s/%s%s%s", namespace_name,
               has_host ? "" : "docker.io/", buf_text(&local) + strlen(MODEL_LOCAL_IMAGE_PREFIX),
               strchr(strrchr(name, '/'), ':') == NULL ? ":latest" : "");
    if (field_find(lines, "image", buf_text(&tag)) != NULL)
        json_string_set(image, buf_text(&local));
}

/* In 0.2.0, a name such as "team/app" could mean an image of the namespace. It now means an image
 * of a registry, which may be someone else's (docs/adr/0218). */
static void localize_images(const json_t *lines, const json_t *object)
{
    json_auto_t *queue = json_pack("[O*]", field_at(object, "spec"));
    for (size_t i = 0; i < json_array_size(queue); i++) {
        json_t *value = json_array_get(queue, i);
        json_array_extend(queue, value);
        JSON_OBJECT_FOREACH (key, member, value)
            json_array_append(queue, member);
        localize_image(lines, field_text(object, "metadata.namespace"),
                       json_object_get(value, "image"));
    }
}

static const char *find_node_for(const json_t *nodes, const char *architecture)
{
    JSON_ARRAY_FOREACH (node, nodes) {
        if (string_equal(field_text(node, "status.shoal.state"), "alive") &&
            (architecture[0] == '\0' ||
             string_equal(field_text(node, "status.nodeInfo.architecture"), architecture)))
            return field_text(node, "metadata.name");
    }
    return NULL;
}

static int restore_image(const struct offsite *offsite, const json_t *nodes, const json_t *image,
                         struct backup_objects *objects, struct error *error)
{
    const char *name = field_text(image, "image"),
               *architecture = field_text(image, "architecture");
    const char *node = find_node_for(nodes, architecture);
    bool is_dry_run = cli_flag(offsite->arguments, "dry-run", false);
    buf_auto_t line = BUF_INIT;
    json_t *lines = NULL;
    if (node == NULL)
        return error_set(error, ERROR_UNAVAILABLE, "image %s needs a node with the architecture %s",
                         name, architecture);
    output_progress(offsite->cli, "restoring image %s", name);
    int result =
        is_dry_run ? 0
                   : offsite_operate(offsite, "image", node, json_deep_copy(image), &lines, error);
    output_progress_end(offsite->cli);
    if (result < 0)
        return error_prefix(error, "image %s", name);
    buf_append_text(&line, "image ");
    output_plain(&line, name);
    buf_printf(&line, " %s",
               is_dry_run ? "restored (dry run)" : field_text(json_array_get(lines, 0), "result"));
    cli_print(offsite->cli, buf_text(&line));
    objects->skipped_count +=
        string_has_prefix(field_text(json_array_get(lines, 0), "result"), "skipped");
    json_decref(lines);
    return 0;
}

static void report_image(struct cli *cli, struct backup_objects *objects, json_t *users,
                         struct error *error)
{
    if (json_object_size(users) == 0) {
        objects->skipped_count++;
        error_prefix(error, "skipped an image that no restored object uses");
    }
    cli_fail(cli, error);
    JSON_OBJECT_FOREACH (namespace_name, value, users)
        backup_objects_stop(objects, namespace_name);
}

static bool selects_everything(const struct offsite *offsite)
{
    return cli_flag(offsite->arguments, "all-namespaces", false) &&
           cli_operands_count(offsite->arguments) == 0;
}

/* Images come first, because a pod would otherwise pull an image of that name from a registry. An
 * image that cannot be restored only stops the namespaces that use it. */
static int restore_images(const struct offsite *offsite, const json_t *lines,
                          struct backup_objects *objects, struct error *error)
{
    json_auto_t *used = find_used_images(objects), *nodes = NULL;
    int result = 0;
    for (size_t i = 0; i < json_array_size(lines) && result == 0; i++) {
        const json_t *line = json_array_get(lines, i);
        const char *name = field_text(line, "image");
        struct error failure = ERROR_INIT;
        if (name[0] == '\0')
            continue;
        json_auto_t *users = find_users(used, name);
        bool is_wanted = selects_everything(offsite) || json_object_size(users) > 0;
        if (is_wanted && nodes == NULL)
            result = resource_list(offsite->client, &model_kind_node, NULL, &nodes, error);
        if (is_wanted && result == 0 && restore_image(offsite, nodes, line, objects, &failure) < 0)
            report_image(offsite->cli, objects, users, &failure);
    }
    return result;
}

/* ---- The command */

static json_t *describe_claim(const char *key, const json_t *snapshot)
{
    return json_pack("{s:s, s:{s:s, s:s, s:{s:s}, s:{s:[s], s:{s:{s:s}}}}}", "key", key, "object",
                     "apiVersion", "v1", "kind", "PersistentVolumeClaim", "metadata", "name",
                     strrchr(key, '/') + 1, "spec", "accessModes", "ReadWriteOnce", "resources",
                     "requests", "storage", field_text(snapshot, "request"));
}

/* Finds the backup that --snapshot names. Adds a PVC for it to `lines` if they have none, because
 * the backups of a volume outlive its PVC. */
static int find_snapshot(struct volume_restore *restore, json_t *lines, struct error *error)
{
    const struct cli_arguments *arguments = restore->offsite->arguments;
    const char *id = cli_value(arguments, "snapshot");
    if (id == NULL)
        return 0;
    if (offsite_find_volume(restore->offsite, cli_operand(arguments, 0), id, &restore->snapshot,
                            error) < 0)
        return -1;
    const char *key = field_text(restore->snapshot, "source");
    if (field_find(lines, "key", key) == NULL)
        json_array_append_new(lines, describe_claim(key, restore->snapshot));
    return 0;
}

static int restore_selected(struct volume_restore *restore, const json_t *lines,
                            struct backup_objects *objects)
{
    const struct offsite *offsite = restore->offsite;
    struct error error = ERROR_INIT;
    const bool has_entries =
        selects_everything(offsite) && field_find(lines, "type", MODEL_ENTRY_NODE) != NULL;
    if (cli_value(offsite->arguments, "storage") != NULL &&
        !cli_flag(offsite->arguments, "dry-run", false) &&
        client_call_json(offsite->client, "POST", OFFSITE_PATH "/expect", NULL, NULL, &error) < 0)
        return cli_fail(offsite->cli, &error);
    if (has_entries)
        entries_restore_nodes(offsite, lines, objects);
    else if (selects_everything(offsite))
        output_warning(offsite->cli,
                       "version 0.2.0 made this backup, so it has no alert receivers, "
                       "credentials, or labels and taints of nodes; create them again");
    volume_restore_plan(restore, objects);
    if (restore_images(offsite, lines, objects, &error) < 0)
        return cli_fail(offsite->cli, &error);
    int objects_code = has_entries && objects->count == 0
                           ? CLI_OK
                           : backup_objects_restore(offsite->cli, offsite->arguments, objects);
    int volumes_code = volume_restore_run(restore, objects);
    int admission_code =
        backup_objects_restore_admission(offsite->cli, offsite->arguments, objects);
    if (has_entries)
        entries_restore_access(offsite, lines, objects);
    return backup_objects_conclude(offsite->cli, objects,
                                   objects_code != CLI_OK   ? objects_code
                                   : volumes_code != CLI_OK ? volumes_code
                                                            : admission_code);
}

static void print_source(struct cli *cli, const json_t *backup)
{
    buf_auto_t text = BUF_INIT, plain = BUF_INIT;
    buf_printf(&text, "Using backup %.8s of cluster %s from %s.", field_text(backup, "id"),
               field_text(backup, "cluster"), field_text(backup, "time"));
    output_plain(&plain, buf_text(&text));
    fprintf(cli->io.err, "%s\n", buf_text(&plain));
}

static int restore_lines(const struct offsite *offsite, json_t *lines, bool is_latest)
{
    struct cli *cli = offsite->cli;
    struct error error = ERROR_INIT;
    struct backup_objects objects = {.count = 0};
    struct volume_restore restore = {.offsite = offsite,
                                     .backup = json_array_get(lines, 0),
                                     .is_latest = is_latest,
                                     .placed = json_object()};
    int code = CLI_OK;
    print_source(cli, restore.backup);
    adapt_all(lines);
    if (field_find(lines, "type", MODEL_ENTRY_NODE) == NULL) /* Version 0.2.0 made the backup. */
        JSON_ARRAY_FOREACH (line, lines)
            localize_images(lines, field_at(line, "object"));
    if (find_snapshot(&restore, lines, &error) < 0 ||
        backup_objects_select(cli, offsite->arguments, lines, &objects, &error) < 0)
        code = cli_fail(cli, &error);
    else if (cli_flag(offsite->arguments, "list", false))
        code = backup_objects_print(cli, offsite->arguments, &objects);
    else
        code = restore_selected(&restore, lines, &objects);
    backup_objects_fini(&objects);
    json_decref(restore.placed);
    json_decref(restore.snapshot);
    return code;
}

int offsite_restore(struct cli *cli, const struct cli_arguments *arguments)
{
    const char *id = cli_value(arguments, "backup");
    struct error error = ERROR_INIT;
    struct offsite offsite;
    json_auto_t *lines = NULL;
    bool has_read = offsite_open(cli, arguments, &offsite, &error) == 0 &&
                    offsite_operate(&offsite, "objects", NULL, json_pack("{s:s}", "backup", id),
                                    &lines, &error) == 0;
    int code = has_read ? restore_lines(&offsite, lines, string_equal(id, "latest"))
                        : cli_fail(cli, &error);
    offsite_close(&offsite);
    return code;
}

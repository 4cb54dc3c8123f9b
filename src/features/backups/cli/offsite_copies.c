/* Compares the backup of a volume with the copies on the nodes' disks (docs/adr/0267). */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/volume_copy.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/features/backups/cli/offsite.h"

/* Returns true if a user has deleted the volume's PVC, so that it is on its way to the trash. */
static bool is_being_reclaimed(const json_t *volume)
{
    const char *state = field_text(volume, "state");
    return string_equal(field_text(volume, "reclaimPolicy"), "Delete") &&
           !string_equal(state, "Orphaned") && !string_equal(state, "Recovering");
}

/* Only the name of the PVC connects the two, so the user must choose such a copy. */
static bool is_newest_copy(struct model_copy_choice *choice, const json_t *backup,
                           const json_t *volume)
{
    struct model_copy copy = {.position = (uint64_t)field_number(volume, "changedMs", 0)};
    /* The times of files come from the host's clock, which may have been behind the cluster's. */
    if (field_true(volume, "lastBound") && copy.position <= choice->chosen.position)
        copy.position = choice->chosen.position + 1;
    return json_equal(field_at(volume, "claim"), field_at(backup, "source")) &&
           !is_being_reclaimed(volume) && model_copy_choose(choice, copy) == MODEL_COPY_NEWER;
}

static int check_listed_copies(const json_t *backup, const json_t *disks, struct error *error)
{
    struct model_copy_choice choice = {.passes_over = false};
    struct model_copy own = {.is_usable = true};
    struct model_key key;
    const char *time = field_text(backup, "time"), *node = "", *name = NULL;
    (void)timestamp_parse(time, &own.position);
    (void)model_copy_choose(&choice, own);
    JSON_ARRAY_FOREACH (disk, disks)
        JSON_ARRAY_FOREACH (volume, field_at(disk, "volumes"))
            if (is_newest_copy(&choice, backup, volume)) {
                node = field_text(disk, "node");
                name = field_text(volume, "name");
            }
    const char *replica_node = NULL;
    JSON_ARRAY_FOREACH (disk, disks)
        JSON_OBJECT_FOREACH (volume, replica, field_at(disk, "replicated"))
            if (is_newest_copy(&choice, backup, replica))
                replica_node = field_text(disk, "node");
    if (!choice.passes_over || !model_key_parse(field_text(backup, "source"), &key))
        return 0;
    buf_auto_t advice = BUF_INIT;
    if (name != NULL)
        buf_printf(&advice,
                   ". Use the volume on %s with `shoal volume adopt %s %s -n %s --node %s`", node,
                   name, key.name, key.namespace_name, node);
    if (replica_node != NULL)
        buf_printf(&advice,
                   ". The newest copy is a replica on %s, which `shoal volume list` shows as an "
                   "orphaned volume within 10 minutes",
                   replica_node);
    return error_set(error, ERROR_CONFLICT,
                     "a node has data that may be newer than the backup of %s%s", time,
                     buf_text(&advice));
}

int offsite_check_copies(const struct offsite *offsite, const json_t *backup, const json_t *disks,
                         struct error *error)
{
    json_auto_t *nodes = NULL;
    if (resource_list(offsite->client, &model_kind_node, NULL, &nodes, error) < 0 ||
        check_listed_copies(backup, disks, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (node, nodes) {
        const char *name = field_text(node, "metadata.name");
        if (field_find(disks, "node", name) == NULL)
            return error_set(error, ERROR_UNAVAILABLE,
                             "node %s has not listed its volumes, and may have newer data. If it "
                             "is gone for good, run `shoal node remove %s`",
                             name, name);
    }
    return 0;
}

/* `shoal apply --prune`: deletes objects that are no longer in the manifests. */
#include "src/cli/objects/prune.h"

#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "src/cli/client/catalog.h"
#include "src/cli/client/resource.h"

static bool is_named(const struct manifests *manifests, const struct model_kind_info *kind,
                     const json_t *object)
{
    for (size_t i = 0; i < manifests->count; i++) {
        const struct model_key *key = &manifests->items[i].object.key;
        if (key->kind == kind->kind &&
            (!kind->is_custom || string_equal(key->type, kind->key_type)) &&
            string_equal(key->name, field_text(object, "metadata.name")) &&
            string_equal(key->namespace_name, field_text(object, "metadata.namespace")))
            return true;
    }
    return false;
}

static int delete_one(const struct prune *prune, const struct model_kind_info *kind,
                      const json_t *object, struct error *error)
{
    buf_auto_t path = BUF_INIT, title = BUF_INIT;
    const char *name = field_text(object, "metadata.name");
    resource_path(kind, field_text(object, "metadata.namespace"), name, &path);
    if (prune->dry_run)
        buf_append_text(&path, "?dryRun=All");
    resource_default_to_background(kind, &path);
    int result = client_delete(prune->client, buf_text(&path), error);
    resource_title(kind, name, &title);
    if (result == 0)
        fprintf(prune->cli->io.out, "%s pruned%s\n", buf_text(&title),
                prune->dry_run ? " (dry run)" : "");
    return result;
}

/* Returns true if a controller generated the object. An example is a StatefulSet's PVC, which has
 * the set's labels and no owner. */
static bool is_generated(const json_t *object)
{
    uint8_t uid[16];
    return model_uid_parse(field_text(object, "metadata.uid"), uid) && model_uid_is_generated(uid);
}

/* Prunes one kind, skipping generated and owned objects such as the pods of a Deployment. */
static int prune_kind(const struct prune *prune, const struct model_kind_info *kind,
                      const char *namespace_name, struct error *error)
{
    buf_auto_t query = BUF_INIT;
    json_auto_t *items = NULL;
    resource_query(&query, "labelSelector", prune->selector);
    int result =
        resource_select(prune->client, kind, namespace_name, buf_text(&query), &items, error);
    if (result < 0 && kind->is_custom && error->code == ERROR_DENIED)
        result = 0; /* The built-in roles do not include custom resources. */
    for (size_t i = 0; result == 0 && i < json_array_size(items); i++) {
        const json_t *object = json_array_get(items, i);
        if (!is_named(prune->manifests, kind, object) && !is_generated(object) &&
            json_array_size(field_at(object, "metadata.ownerReferences")) == 0)
            result = delete_one(prune, kind, object, error);
    }
    return result;
}

/* Returns true if this manifest's namespace was already pruned for an earlier manifest. */
static bool was_pruned(const struct manifests *manifests, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (string_equal(manifests->items[i].object.key.namespace_name,
                         manifests->items[index].object.key.namespace_name))
            return true;
    return false;
}

int prune_run(const struct prune *prune, struct error *error)
{
    int result = 0;
    for (size_t i = 0; i < prune->manifests->count && result == 0; i++) {
        const char *namespace_name = prune->manifests->items[i].object.key.namespace_name;
        if (namespace_name[0] == '\0' || was_pruned(prune->manifests, i))
            continue;
        for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT && result == 0; kind++) {
            const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
            if (info->namespaced && info->writable && !info->unreplicated)
                result = prune_kind(prune, info, namespace_name, error);
        }
        for (const struct model_kind_info *info = catalog_next(prune->cli, NULL, "delete");
             info != NULL && result == 0; info = catalog_next(prune->cli, info, "delete"))
            if (info->namespaced)
                result = prune_kind(prune, info, namespace_name, error);
    }
    return result;
}

/* Restarts the pods of a workload that opts in, when a ConfigMap or Secret that they use changes.
 * Only versions are compared, so Secrets need not be decrypted. Only the node that received the
 * change acts. A client often updates the workload through the same node at the same time, and
 * another node could overwrite that update before learning of it. */
#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "model/object/reseal.h"
#include "model/pod/config_refs.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/workloads.h"

#define RESTART_ANNOTATION "shoal.dev/restart-on-change"
/* Template annotation that holds the version of the ConfigMap or Secret change that caused the last
 * restart. */
#define CHANGED_ANNOTATION "shoal.dev/configs-changed"
/* If a workload is updated within this time of a config change, its pods still restart. A later
 * update, such as a rollback, counts as deliberate and cancels the restart. */
#define RACE_MS 5000

static bool concerns(const struct object_view *view)
{
    const struct model_kind_info *kind = model_key_kind(view->object->key);
    return kind != NULL && kind->has_rollouts &&
           string_equal(
               model_pairs_text(&KUBE_METADATA(view->object)->annotations, RESTART_ANNOTATION),
               "true");
}

static struct wire_version last_change_of(const struct store_object *config)
{
    struct model_reseal change;
    return model_reseal_read(config->body, &change)
               ? (struct wire_version){.hlc = change.hlc, .node = change.node}
               : config->version;
}

/* Returns the version of the newest ConfigMap or Secret that the pods use. */
static struct wire_version newest_config(const struct object_view *view)
{
    struct wire_version newest = {.hlc = 0};
    struct model_pod pod;
    struct error ignored = ERROR_INIT;
    if (model_pod_decode(view->object->body, &pod, &ignored) < 0)
        return newest;
    json_auto_t *names = model_config_names(&pod);
    for (void *at = json_object_iter(names); at != NULL; at = json_object_iter_next(names, at)) {
        struct model_key key;
        if (!model_config_object(&pod, json_object_iter_key(at), &key))
            continue;
        const struct store_object *config = store_object(view->store, MODEL_KEY_TEXT(&key));
        if (config != NULL && last_change_of(config).hlc > newest.hlc)
            newest = last_change_of(config);
    }
    model_pod_fini(&pod);
    return newest;
}

/* Returns the HLC time of the change that last restarted the workload, or of its creation. */
static uint64_t restarted_hlc(const struct store_object *workload)
{
    const char *text =
        model_pairs_get(&KUBE_OF(workload_parts, workload)->spec->template->metadata->annotations,
                        CHANGED_ANNOTATION);
    uint64_t hlc = 0;
    if (text == NULL || strlen(text) > strlen("18446744073709551615"))
        return hlc_from_wall_ms(workload->created_wall_ms);
    for (const char *digit = text; *digit >= '0' && *digit <= '9'; digit++)
        hlc = hlc * 10 + (uint64_t)(*digit - '0');
    return hlc;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    const struct store_object *workload = view->object;
    const struct wire_version change = newest_config(view);
    if (change.node != view->control->config.node || change.hlc <= restarted_hlc(workload) ||
        hlc_wall_ms(workload->version.hlc) > hlc_wall_ms(change.hlc) + RACE_MS)
        return BOOT_MS_NEVER;
    json_t *root =
        object_patched(workload->body, json_pack("{s:{s:{s:{s:{s:o}}}}}", "spec", "template",
                                                 "metadata", "annotations", CHANGED_ANNOTATION,
                                                 json_sprintf("%" PRIu64, change.hlc)));
    object_report(writer, "restarting the pods: a ConfigMap or Secret that they use has changed");
    object_change(writer, root);
    return BOOT_MS_NEVER;
}

const struct object_controller object_controller_reloader = {.concerns = concerns,
                                                             .reconcile = reconcile};

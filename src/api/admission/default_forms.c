#include "src/api/admission/default_forms.h"

#include <stdlib.h>

#include "base/memory.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/adoption.h"
#include "model/object/annotation.h"
#include "model/object/implied_defaults.h"
#include "model/object/scale_decision.h"
#include "shoal/quarantine.h"
#include "src/api/resource/resource.h"

void defaults_match(const struct model_kind_info *kind, const json_t *stored, json_t *json)
{
    /* A workload that adopts compares templates with those of other objects, so it never stores an
     * implied field. An exported manifest then has the template of the original. */
    if (stored != NULL || model_adopted_kind(kind) != NULL)
        model_implied_match(kind, stored, json);
    if (kind->scalable)
        model_restore_idle_replicas(json);
}

/* Returns the body that `object` replaces. Empty if there is none. */
static struct bytes stored_body(struct api *api, const struct model_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object stored;
    return core_raw_object(api->host.core, model_key_format(&object->key, key), &stored)
               ? stored.body
               : (struct bytes){.data = NULL};
}

static bool has_template_of(const struct model_object *object, struct bytes stored)
{
    const struct model_kind_info *kind = model_kind_info(object->key.kind);
    return slice_equal(model_template_slice(kind, stored),
                       model_template_slice(kind, model_object_body(object)));
}

/* A Pod's images may change, although the rest of its spec may not. */
static bool is_valid_pod_update(const struct model_object *object, struct bytes stored)
{
    struct model_issues issues = {.items = NULL};
    bool is_valid = model_kind_info(object->key.kind)->standalone &&
                    model_check_update(stored, model_object_body(object), &issues) == 0;
    model_issues_fini(&issues);
    return is_valid;
}

void defaults_choose_form(struct api *api, json_t *json, struct model_object *object)
{
    const struct model_kind_info *kind = model_kind_info(object->key.kind);
    const struct bytes stored = stored_body(api, object);
    struct model_object minimal;
    /* In a pipeline, the explicit values would keep the results of steps from being reused. */
    bool must_be_minimal = kind->jobs != NULL;
    bool replaces_template = model_template_slice(kind, stored).size_bytes > 0;
    if ((!must_be_minimal && !replaces_template) || has_template_of(object, stored) ||
        model_load_json_minimal(json, object->key.namespace_name, &minimal) < 0)
        return;
    if (must_be_minimal || has_template_of(&minimal, stored) ||
        (is_valid_pod_update(&minimal, stored) && !is_valid_pod_update(object, stored))) {
        model_object_fini(object);
        *object = minimal;
    } else {
        model_object_fini(&minimal);
    }
}

void daemonset_count_templates(struct api *api, struct model_object *object)
{
    char text[12] = "";
    const struct bytes stored = stored_body(api, object);
    bool is_counted = slice_text(slice_annotation(stored, MODEL_ANNOTATION_TEMPLATE_GENERATION),
                                 text, sizeof(text));
    bool changes = !has_template_of(object, stored);
    if (stored.size_bytes == 0 || (!is_counted && !changes))
        return; /* The first generation is implied. */
    json_auto_t *json = model_body_parse(model_object_body(object));
    model_annotate(json, MODEL_ANNOTATION_TEMPLATE_GENERATION,
                   json_sprintf("%lld", (is_counted ? strtoll(text, NULL, 10) : 1) + changes));
    model_object_set(object, json);
}

/* Validates the annotations and labels under shoal.dev/ in every ObjectMeta, including templates,
 * because they change Shoal's behavior. Code that reads them must still tolerate any value, because
 * an older version may have stored the object. */
#include <string.h>
#include <strings.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/validation/suggest.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/own_names.h"

static bool is_at_level(const struct model_check_frame *frame, const struct model_own_level *level)
{
    for (const char *const *name = level->schemas; *name != NULL; name++)
        if (string_equal(*name, frame->schema->name))
            return true;
    return false;
}

/* Returns true if the name has no effect in the metadata that is being validated. A copy is no
 * mistake: templates and owned objects get the annotations of their workloads, and an operator may
 * pass on those of a custom resource. */
static bool is_misplaced(const struct model_checker *checker, const struct model_own_name *known)
{
    const struct model_check_frame *root = NULL;
    if (known->level == NULL || checker->frame == NULL || checker->kind >= MODEL_NAMED_KINDS_COUNT)
        return false;
    for (const struct model_check_frame *at = checker->frame->parent; at != NULL; at = at->parent) {
        const json_t *map =
            field_at(at->given, known->is_label ? "metadata.labels" : "metadata.annotations");
        if (json_object_get(map, known->name) != NULL && is_at_level(at, known->level))
            return false;
        root = at;
    }
    return root != NULL && root->schema == model_kind_info(checker->kind)->schema &&
           json_array_size(field_at(root->given, "metadata.ownerReferences")) == 0;
}

static void check_value(struct model_checker *checker, const struct model_own_name *known,
                        const char *value, const struct model_path *path)
{
    const char *const *choices = known->choices;
    if (choices[0] != NULL && !string_equal(value, choices[0]) && !string_equal(value, choices[1]))
        model_check_report(checker, path, MODEL_REASON_NOT_SUPPORTED,
                           "unsupported value '%.*s': must be %s or %s", MODEL_SHOWN_CHARS_MAX,
                           value, choices[0], choices[1]);
    else if (known->fits != NULL && !known->fits(value))
        model_check_report(checker, path, MODEL_REASON_INVALID, "must be %s", known->expected);
    else if (is_misplaced(checker, known))
        model_check_warn(checker, path, "%s: set it on %s",
                         checker->frame->parent->parent != NULL ? "misplaced in this template"
                                                                : "ignored",
                         known->level->place);
}

/* Warns about an unknown shoal.dev/ key. It is not an error, because a newer Shoal version may have
 * set it. */
static void warn_unknown(struct model_checker *checker, const char *name, bool is_label,
                         const struct model_path *path)
{
    struct model_nearest nearest;
    model_nearest_init(&nearest, name + strlen(MODEL_OWN_PREFIX));
    bool is_shown = checker->warnings_kept < MODEL_ISSUES_PER_DOCUMENT_MAX;
    for (const struct model_own_name *at = model_own_names; at->name != NULL && is_shown; at++)
        if (at->is_label == is_label && string_has_prefix(at->name, MODEL_OWN_PREFIX))
            model_nearest_offer(&nearest, at->name + strlen(MODEL_OWN_PREFIX));
    const char *what = is_label ? "label" : "annotation";
    if (nearest.best != NULL)
        model_check_warn(checker, path, "ignored: unknown %s; did you mean " MODEL_OWN_PREFIX "%s?",
                         what, nearest.best);
    else
        model_check_warn(checker, path, "ignored: unknown %s", what);
}

static void check_map(struct model_checker *checker, json_t *map, bool is_label,
                      const struct model_path *path)
{
    JSON_OBJECT_FOREACH (name, value, map) {
        const struct model_own_name *known = model_own_names;
        if (strncasecmp(name, MODEL_OWN_PREFIX, strlen(MODEL_OWN_PREFIX)) != 0)
            continue;
        while (known->name != NULL && !string_equal(known->name, name))
            known++;
        const struct model_path *at = MODEL_PATH_MAP_KEY(path, name);
        if (known->name == NULL)
            warn_unknown(checker, name, is_label, at);
        else if (known->is_label != is_label)
            model_check_warn(checker, at, "ignored: move it to %s",
                             is_label ? "annotations" : "labels");
        else
            check_value(checker, known, json_text(value), at);
    }
}

void model_check_annotations(struct model_checker *checker, const json_t *metadata,
                             const struct model_path *path)
{
    check_map(checker, json_object_get(metadata, "annotations"), false,
              MODEL_PATH_KEY(path, "annotations"));
    check_map(checker, json_object_get(metadata, "labels"), true, MODEL_PATH_KEY(path, "labels"));
}

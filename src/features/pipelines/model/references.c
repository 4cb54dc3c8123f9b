#include "src/features/pipelines/model/references.h"

#include <string.h>

#include "base/array.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/model/validation/checker.h"

#define PARAMETER "params."
#define STEP      "steps."
#define OUTPUT    ".outputs."

const char reference_unexpanded[] = "";

/* Returns the closing ")" if `text` starts with a reference, or NULL. */
static const char *find_end(const char *text)
{
    bool ours = string_has_prefix(text, "$(" PARAMETER) || string_has_prefix(text, "$(" STEP);
    return ours ? strchr(text, ')') : NULL;
}

/* Parses the text between "$(" and `end`. Returns false if it is malformed. */
static bool parse(const char *text, const char *end, struct reference *ret_reference)
{
    if (string_has_prefix(text, PARAMETER)) {
        text += strlen(PARAMETER);
        *ret_reference = (struct reference){.name = mem_strndup(text, (size_t)(end - text))};
        return true;
    }
    text += strlen(STEP);
    const char *output = text;
    while (output < end && !string_has_prefix(output, OUTPUT))
        output++;
    if (output == end)
        return false;
    const char *name = output + strlen(OUTPUT);
    *ret_reference = (struct reference){.step = mem_strndup(text, (size_t)(output - text)),
                                        .name = mem_strndup(name, (size_t)(end - name))};
    return true;
}

static void append_value(const char *value, bool in_pod, struct buf *expanded)
{
    while (*value != '\0' && !expanded->overflowed) {
        size_t plain = strcspn(value, "$"), dollars = strspn(value + plain, "$");
        buf_append(expanded, value, plain + dollars);
        if (in_pod)
            buf_append(expanded, value + plain, dollars);
        value += plain + dollars;
    }
}

static bool expand_one(const char *text, const char *end, bool in_pod, reference_lookup *lookup,
                       void *context, struct buf *expanded)
{
    struct reference reference = {.name = NULL};
    const char *value = NULL;
    if (parse(text + 2, end, &reference))
        value = lookup(context, &reference);
    if (value != NULL && value != reference_unexpanded)
        append_value(value, in_pod, expanded);
    else
        buf_append(expanded, text, (size_t)(end - text) + 1);
    mem_free(reference.step);
    mem_free(reference.name);
    return value != NULL;
}

bool reference_expand(const char *text, bool in_pod, reference_lookup *lookup, void *context,
                      struct buf *expanded)
{
    /* Found once, to avoid searching for ")" after every "$(". */
    const char *last_end = strrchr(text, ')');
    bool complete = true;
    while (*text != '\0' && !expanded->overflowed) {
        size_t plain = strcspn(text, "$");
        buf_append(expanded, text, plain);
        text += plain;
        if (*text == '\0')
            break;
        const char *end = last_end != NULL && last_end > text ? find_end(text) : NULL;
        size_t taken = text[1] == '$' ? 2 : 1;
        if (end != NULL)
            complete = expand_one(text, end, in_pod, lookup, context, expanded) && complete;
        else
            buf_append(expanded, text, taken);
        text = end != NULL ? end + 1 : text + taken;
    }
    return complete && !expanded->overflowed;
}

bool reference_occurs_in(const char *text)
{
    return strstr(text, "$(" PARAMETER) != NULL || strstr(text, "$(" STEP) != NULL;
}

/* ---- Fields that may contain references */

static void visit_strings(json_t *list, const struct model_path *path, reference_visit *visit,
                          void *context)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_is_string(json_array_get(list, i)))
            visit(context, json_array_get(list, i), MODEL_PATH_INDEX(path, i));
}

static void visit_container(const json_t *container, const struct model_path *path,
                            reference_visit *visit, void *context)
{
    const json_t *env = json_object_get(container, "env");
    const struct model_path *at = MODEL_PATH_KEY(path, "env");
    visit_strings(json_object_get(container, "command"), MODEL_PATH_KEY(path, "command"), visit,
                  context);
    visit_strings(json_object_get(container, "args"), MODEL_PATH_KEY(path, "args"), visit, context);
    for (size_t i = 0; i < json_array_size(env); i++) {
        json_t *value = json_object_get(json_array_get(env, i), "value");
        if (json_is_string(value))
            visit(context, value, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "value"));
    }
}

void reference_each_text(const json_t *template, const struct model_path *path,
                         reference_visit *visit, void *context)
{
    static const char *const lists[] = {"initContainers", "containers"};
    const json_t *spec = json_object_get(template, "spec");
    for (size_t l = 0; l < ARRAY_LENGTH(lists); l++) {
        const json_t *list = json_object_get(spec, lists[l]);
        const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), lists[l]);
        for (size_t i = 0; i < json_array_size(list); i++)
            visit_container(json_array_get(list, i), MODEL_PATH_INDEX(at, i), visit, context);
    }
}

struct substitution {
    reference_lookup *lookup;
    void *context;
    size_t growth_bytes;
    bool overflowed;
};

static void substitute(void *context, json_t *text, const struct model_path *path)
{
    struct substitution *substitution = context;
    size_t size_bytes = json_string_length(text);
    struct buf expanded;
    if (substitution->overflowed || !reference_occurs_in(json_text(text)))
        return;
    buf_init(&expanded, size_bytes + REFERENCE_GROWTH_BYTES_MAX - substitution->growth_bytes);
    (void)reference_expand(json_text(text), true, substitution->lookup, substitution->context,
                           &expanded);
    substitution->overflowed = expanded.overflowed;
    if (!expanded.overflowed)
        json_string_set(text, buf_text(&expanded));
    if (expanded.size_bytes > size_bytes)
        substitution->growth_bytes += expanded.size_bytes - size_bytes;
    buf_fini(&expanded);
}

bool reference_substitute(json_t *template, reference_lookup *lookup, void *context)
{
    struct substitution substitution = {.lookup = lookup, .context = context};
    reference_each_text(template, MODEL_PATH_ROOT, substitute, &substitution);
    return !substitution.overflowed;
}

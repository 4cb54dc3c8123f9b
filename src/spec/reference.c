#include "reference.h"

#include <string.h>

#include "base/memory.h"
#include "check.h"

#define PARAMETER "params."
#define STEP      "steps."
#define OUTPUT    ".outputs."

const char reference_stays[] = "";

static bool begins(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

/* The ")" of the reference with which the text begins; NULL: it begins with none. */
static const char *find_end(const char *text)
{
    bool ours = begins(text, "$(" PARAMETER) || begins(text, "$(" STEP);
    return ours ? strchr(text, ')') : NULL;
}

/* Between "$(" and `end`. False: neither form. */
static bool parse(const char *text, const char *end, struct reference *ret_reference)
{
    const char *output = NULL;
    if (begins(text, PARAMETER)) {
        text += strlen(PARAMETER);
        *ret_reference = (struct reference){.name = mem_strndup(text, (size_t)(end - text))};
        return true;
    }
    text += strlen(STEP);
    output = strstr(text, OUTPUT);
    if (output == NULL || output > end)
        return false;
    const char *name = output + strlen(OUTPUT);
    *ret_reference = (struct reference){.step = mem_strndup(text, (size_t)(output - text)),
                                        .name = mem_strndup(name, (size_t)(end - name))};
    return true;
}

static void append_value(const char *value, bool in_pod, struct buf *expanded)
{
    for (; *value != '\0'; value++) {
        if (*value == '$' && in_pod)
            buf_append_byte(expanded, '$');
        buf_append_byte(expanded, (uint8_t)*value);
    }
}

static bool expand_one(const char *text, const char *end, bool in_pod, reference_lookup *lookup,
                       void *context, struct buf *expanded)
{
    struct reference reference = {.name = NULL};
    const char *value = NULL;
    if (parse(text + 2, end, &reference))
        value = lookup(context, &reference);
    if (value != NULL && value != reference_stays)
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
    bool complete = true;
    while (*text != '\0') {
        size_t plain = strcspn(text, "$");
        buf_append(expanded, text, plain);
        text += plain;
        if (*text == '\0')
            break;
        const char *end = find_end(text);
        size_t taken = text[1] == '$' ? 2 : 1;
        if (end != NULL)
            complete = expand_one(text, end, in_pod, lookup, context, expanded) && complete;
        else
            buf_append(expanded, text, taken);
        text = end != NULL ? end + 1 : text + taken;
    }
    return complete;
}

bool reference_is_in(const char *text)
{
    return strstr(text, "$(" PARAMETER) != NULL || strstr(text, "$(" STEP) != NULL;
}

/* ---- where they may stand */

static void visit_texts(json_t *list, const struct spec_path *path, reference_visit *visit,
                        void *context)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_is_string(json_array_get(list, i)))
            visit(context, json_array_get(list, i), SPEC_PATH_INDEX(path, i));
}

static void visit_container(const json_t *container, const struct spec_path *path,
                            reference_visit *visit, void *context)
{
    const json_t *env = json_object_get(container, "env");
    const struct spec_path *at = SPEC_PATH_KEY(path, "env");
    visit_texts(json_object_get(container, "command"), SPEC_PATH_KEY(path, "command"), visit,
                context);
    visit_texts(json_object_get(container, "args"), SPEC_PATH_KEY(path, "args"), visit, context);
    for (size_t i = 0; i < json_array_size(env); i++) {
        json_t *value = json_object_get(json_array_get(env, i), "value");
        if (json_is_string(value))
            visit(context, value, SPEC_PATH_KEY(SPEC_PATH_INDEX(at, i), "value"));
    }
}

void reference_each_text(const json_t *template, const struct spec_path *path,
                         reference_visit *visit, void *context)
{
    static const char *const lists[] = {"initContainers", "containers"};
    const json_t *spec = json_object_get(template, "spec");
    for (size_t l = 0; l < SPEC_COUNT(lists); l++) {
        const json_t *list = json_object_get(spec, lists[l]);
        const struct spec_path *at = SPEC_PATH_KEY(SPEC_PATH_KEY(path, "spec"), lists[l]);
        for (size_t i = 0; i < json_array_size(list); i++)
            visit_container(json_array_get(list, i), SPEC_PATH_INDEX(at, i), visit, context);
    }
}

#include "model/pod/task_template.h"

#include <string.h>

#include "base/text.h"

/* The fields of swarmkit's template.Context. */
static const struct placeholder {
    const char *name;
    enum model_task_field field; /* MODEL_TASK_FIELDS_COUNT if it is not supported. */
} placeholders[] = {
    {".Service.ID", MODEL_TASK_SERVICE_ID},
    {".Service.Name", MODEL_TASK_SERVICE_NAME},
    {".Service.Labels", MODEL_TASK_FIELDS_COUNT},
    {".Node.ID", MODEL_TASK_NODE_NAME},
    {".Node.Hostname", MODEL_TASK_NODE_NAME},
    {".Node.Platform", MODEL_TASK_FIELDS_COUNT},
    {".Task.ID", MODEL_TASK_ID},
    {".Task.Name", MODEL_TASK_NAME},
    {".Task.Slot", MODEL_TASK_SLOT},
    {.name = NULL},
};

/* Returns the length of the supported placeholder that `text` starts with, or 0. */
static size_t match_placeholder(const char *text, enum model_task_field *ret_field)
{
    if (!string_has_prefix(text, "{{"))
        return 0;
    const char *name = text + 2 + strspn(text + 2, " ");
    for (const struct placeholder *item = placeholders; item->name != NULL; item++) {
        if (item->field == MODEL_TASK_FIELDS_COUNT || !string_has_prefix(name, item->name))
            continue;
        const char *end = name + strlen(item->name);
        end += strspn(end, " ");
        *ret_field = item->field;
        return string_has_prefix(end, "}}") ? (size_t)(end + 2 - text) : 0;
    }
    return 0;
}

/* A field such as .Values.Service.Name is another program's. */
static bool starts_swarm_field(const char *text)
{
    for (const struct placeholder *item = placeholders; item->name != NULL; item++)
        if (strchr("{( $", text[-1]) != NULL && string_has_prefix(text, item->name))
            return true;
    return false;
}

enum model_template_use model_template_classify(const char *text)
{
    enum model_template_use use = MODEL_TEMPLATE_NONE;
    bool is_in_braces = false;
    while (*text != '\0') {
        enum model_task_field field = MODEL_TASK_ID;
        size_t length = match_placeholder(text, &field);
        if (length > 0)
            use = MODEL_TEMPLATE_SUPPORTED;
        else if (string_has_prefix(text, is_in_braces ? "}}" : "{{"))
            is_in_braces = !is_in_braces;
        else if (is_in_braces && starts_swarm_field(text))
            return MODEL_TEMPLATE_UNSUPPORTED;
        text += length > 0 ? length : 1;
    }
    return use;
}

void model_template_expand(const char *text, const struct model_task *task, struct buf *out)
{
    while (*text != '\0' && !out->overflowed) {
        enum model_task_field field = MODEL_TASK_ID;
        size_t length = match_placeholder(text, &field);
        if (length > 0)
            buf_append_text(out, task->values[field]);
        else
            buf_append_byte(out, (uint8_t)*text);
        text += length > 0 ? length : 1;
    }
}

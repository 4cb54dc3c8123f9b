/* Parses YAML scalars and their tags, and counts values against the limits. */
#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/model/encoding/json/json.h"
#include "src/model/encoding/yaml/parser.h"
#include "src/model/encoding/yaml/scalar.h"

struct model_position model_compose_position(const struct model_composer *composer,
                                             yaml_mark_t mark)
{
    return (struct model_position){.line = composer->origin.line + (uint32_t)mark.line,
                                   .column = (uint32_t)mark.column +
                                             (mark.line == 0 ? composer->origin.column : 1)};
}

int model_compose_fail(struct model_composer *composer, yaml_mark_t mark, enum error_code code,
                       const char *message)
{
    composer->failed_at = model_compose_position(composer, mark);
    return error_set(composer->error, code, "%s", message);
}

int model_compose_charge(struct model_composer *composer, yaml_mark_t mark, uint32_t nodes_count,
                         size_t text_bytes)
{
    const struct model_limits *limits = composer->limits;
    if (nodes_count > limits->nodes_max - composer->nodes_count) {
        composer->failed_at = model_compose_position(composer, mark);
        return error_set(composer->error, ERROR_LIMIT,
                         "more than %u values in one file (aliases count each time they are used)",
                         limits->nodes_max);
    }
    if (text_bytes > limits->size_bytes_max - composer->text_bytes)
        return model_compose_fail(composer, mark, ERROR_LIMIT,
                                  "the file exceeds the size limit when its aliases are expanded");
    composer->nodes_count += nodes_count;
    composer->text_bytes += text_bytes;
    return 0;
}

bool model_compose_tag_is(const char *tag, const char *name)
{
    static const char core[] = "tag:yaml.org,2002:";
    return strncmp(tag, core, sizeof(core) - 1) == 0 && string_equal(tag + sizeof(core) - 1, name);
}

const char *model_compose_local_tag(const struct model_composer *composer, const yaml_char_t *tag)
{
    for (size_t i = 0; tag != NULL && composer->tags != NULL && composer->tags[i] != NULL; i++)
        if (string_equal((const char *)tag, composer->tags[i]))
            return composer->tags[i];
    return NULL;
}

static bool tag_fits(const char *tag, const json_t *json)
{
    return (model_compose_tag_is(tag, "int") && json_is_integer(json)) ||
           (model_compose_tag_is(tag, "float") && json_is_number(json)) ||
           (model_compose_tag_is(tag, "bool") && json_is_boolean(json)) ||
           (model_compose_tag_is(tag, "null") && json_is_null(json));
}

static int resolve_tagged(struct model_composer *composer, const yaml_event_t *event,
                          const char *text, size_t size_bytes, json_t **ret_json)
{
    const char *tag = (const char *)event->data.scalar.tag;
    if (string_equal(tag, "!") || model_compose_tag_is(tag, "str") ||
        model_compose_local_tag(composer, event->data.scalar.tag) != NULL) {
        *ret_json = json_stringn(text, size_bytes);
        return 0;
    }
    composer->failed_at = model_compose_position(composer, event->start_mark);
    if (!model_compose_tag_is(tag, "int") && !model_compose_tag_is(tag, "float") &&
        !model_compose_tag_is(tag, "bool") && !model_compose_tag_is(tag, "null"))
        return error_set(composer->error, ERROR_INVALID,
                         "tag %.64s is not supported; use plain or quoted values", tag);
    json_t *json = model_scalar_resolve(text, size_bytes);
    if (json == NULL || !tag_fits(tag, json)) {
        json_decref(json);
        return error_set(composer->error, ERROR_INVALID, "\"%.64s\" does not match its tag %.64s",
                         text, tag);
    }
    *ret_json = json;
    return 0;
}

int model_compose_scalar_json(struct model_composer *composer, const yaml_event_t *event,
                              json_t **ret_json)
{
    const char *text = (const char *)event->data.scalar.value;
    size_t size_bytes = event->data.scalar.length;
    if (strlen(text) != size_bytes)
        return model_compose_fail(composer, event->start_mark, ERROR_INVALID,
                                  "strings must not contain NUL characters");
    json_t *json = NULL;
    if (event->data.scalar.tag != NULL) {
        if (resolve_tagged(composer, event, text, size_bytes, &json) != 0)
            return -1;
    } else if (event->data.scalar.plain_implicit &&
               event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE) {
        json = model_scalar_resolve(text, size_bytes);
        if (composer->tags != NULL && json_is_boolean(json) && strchr("tTfF", text[0]) == NULL)
            json = json_stringn(text, size_bytes);
    } else {
        json = json_stringn(text, size_bytes);
    }
    if (json == NULL)
        return model_compose_fail(
            composer, event->start_mark, ERROR_INVALID,
            "the value cannot be represented in JSON; quote it to make it a string");
    *ret_json = json;
    return 0;
}

/* Converts a key to a string, as sigs.k8s.io/yaml does: `80` becomes "80" and `on` becomes
 * "true". */
int model_compose_key(struct model_composer *composer, const yaml_event_t *event, char **ret_key)
{
    if (event->type != YAML_SCALAR_EVENT)
        return model_compose_fail(composer, event->start_mark, ERROR_INVALID,
                                  "map keys must be strings");
    json_t *json;
    if (model_compose_scalar_json(composer, event, &json) != 0)
        return -1;
    int result = 0;
    if (json_is_null(json))
        result = model_compose_fail(composer, event->start_mark, ERROR_INVALID,
                                    "map keys must not be empty");
    else if (json_is_string(json))
        *ret_key = mem_strdup(json_text(json));
    else
        *ret_key = model_json_dump(json, &(size_t){0});
    json_decref(json);
    if (result != 0)
        return -1;
    return model_compose_charge(composer, event->start_mark, 0, strlen(*ret_key));
}

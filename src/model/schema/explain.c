#include "model/schema/explain.h"

#include <stdarg.h>
#include <stdio.h>

static const char *const format_strings[MODEL_FORMATS_COUNT] = {
    [MODEL_FORMAT_LABEL_NAME] = "a DNS label",
    [MODEL_FORMAT_SUBDOMAIN] = "a DNS name",
    [MODEL_FORMAT_DNS_NAME] = "a DNS name, with or without a final dot",
    [MODEL_FORMAT_QUALIFIED] = "[domain/]name",
    [MODEL_FORMAT_ANNOTATION] = "[domain/]name",
    [MODEL_FORMAT_LABEL_VALUE] = "a label value",
    [MODEL_FORMAT_PORT_NAME] = "a port name",
    [MODEL_FORMAT_ENV_NAME] = "an environment variable name",
    [MODEL_FORMAT_IMAGE] = "[registry/]name[:tag][@digest]",
    [MODEL_FORMAT_PATH] = "an absolute path",
    [MODEL_FORMAT_MOUNT_PATH] = "an absolute path without \":\"",
    [MODEL_FORMAT_IP] = "an IP address",
    [MODEL_FORMAT_HEADER_NAME] = "an HTTP header name",
    [MODEL_FORMAT_HEADER_VALUE] = "an HTTP header value",
    [MODEL_FORMAT_CAPABILITY] = "a Linux capability without CAP_",
    [MODEL_FORMAT_RESOURCE] = "a resource such as cpu or memory",
    [MODEL_FORMAT_AMOUNT] = "a resource such as cpu, memory or storage",
    [MODEL_FORMAT_PERCENT] = "a number or a percentage",
    [MODEL_FORMAT_PORT] = "a port number or name",
    [MODEL_FORMAT_CONFIG_KEY] = "a file name",
    [MODEL_FORMAT_BASE64] = "base64",
    [MODEL_FORMAT_FILE_PATH] = "a relative path without \"..\"",
    [MODEL_FORMAT_PATH_SEGMENT] = "a URL path segment",
};

__attribute__((format(printf, 2, 3))) static void sentence(struct buf *text, const char *format,
                                                           ...)
{
    char words[400];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(words, sizeof(words), format, arguments);
    va_end(arguments);
    buf_printf(text, "%s%s.", text->size_bytes > 0 ? " " : "", words);
}

void model_explain_field(const struct model_schema_field *field, struct buf *text)
{
    if (field->support == MODEL_REJECTED)
        sentence(text, "Not supported: %s",
                 field->reason != NULL ? field->reason : "no reason given");
    if (field->support == MODEL_IGNORED)
        sentence(text, "Ignored: %s", field->reason != NULL ? field->reason : "it has no effect");
    if (field->support == MODEL_SERVER)
        sentence(text, "Set by the cluster");
    if (field->support != MODEL_SUPPORTED)
        return;
    if (field->format != MODEL_FORMAT_ANY)
        sentence(text, "Format: %s", format_strings[field->format]);
    if (field->min != 0 || field->max != 0)
        sentence(text, "From %lld to %lld", (long long)field->min, (long long)field->max);
    if (field->items_max > 0)
        sentence(text, "At most %u items", field->items_max);
    if (field->merge_key != NULL && field->merge_key[0] != '\0')
        sentence(text, "Items are identified by %s", field->merge_key);
    if (field->default_value != NULL && field->type != MODEL_TYPE_OBJECT)
        sentence(text, "Default: %s",
                 field->default_value[0] != '\0' ? field->default_value : "\"\"");
}

void model_explain_type(const struct model_schema_field *field, struct buf *text)
{
    static const char *const names[] = {
        [MODEL_TYPE_ANY] = "Object",        [MODEL_TYPE_STRING] = "string",
        [MODEL_TYPE_BOOL] = "boolean",      [MODEL_TYPE_INT] = "integer",
        [MODEL_TYPE_QUANTITY] = "Quantity", [MODEL_TYPE_INT_OR_STRING] = "integer or string",
        [MODEL_TYPE_OBJECT] = "Object",
    };
    buf_printf(text, "%s%s",
               field->shape == MODEL_SHAPE_LIST  ? "[]"
               : field->shape == MODEL_SHAPE_MAP ? "map[string]"
                                                 : "",
               field->object != NULL ? field->object->name : names[field->type]);
}

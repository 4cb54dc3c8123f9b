#include "spec/explain.h"

#include <stdarg.h>
#include <stdio.h>

static const char *const format_texts[SPEC_FORMATS_COUNT] = {
    [SPEC_FORMAT_LABEL_NAME] = "a DNS label",
    [SPEC_FORMAT_SUBDOMAIN] = "a DNS name",
    [SPEC_FORMAT_DNS_NAME] = "a DNS name, with or without a final dot",
    [SPEC_FORMAT_QUALIFIED] = "[domain/]name",
    [SPEC_FORMAT_ANNOTATION] = "[domain/]name",
    [SPEC_FORMAT_LABEL_VALUE] = "a label value",
    [SPEC_FORMAT_PORT_NAME] = "a port name",
    [SPEC_FORMAT_ENV_NAME] = "an environment variable name",
    [SPEC_FORMAT_IMAGE] = "[registry/]name[:tag][@digest]",
    [SPEC_FORMAT_PATH] = "an absolute path",
    [SPEC_FORMAT_MOUNT_PATH] = "an absolute path without \":\"",
    [SPEC_FORMAT_IP] = "an IP address",
    [SPEC_FORMAT_HEADER_NAME] = "an HTTP header name",
    [SPEC_FORMAT_HEADER_VALUE] = "an HTTP header value",
    [SPEC_FORMAT_CAPABILITY] = "a Linux capability without CAP_",
    [SPEC_FORMAT_RESOURCE] = "a resource such as cpu or memory",
    [SPEC_FORMAT_AMOUNT] = "a resource such as cpu, memory or storage",
    [SPEC_FORMAT_PERCENT] = "a number or a percentage",
    [SPEC_FORMAT_PORT] = "a port number or name",
    [SPEC_FORMAT_CONFIG_KEY] = "a file name",
    [SPEC_FORMAT_BASE64] = "base64",
    [SPEC_FORMAT_FILE_PATH] = "a relative path without \"..\"",
};

static void sentence(struct buf *text, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void sentence(struct buf *text, const char *format, ...)
{
    char words[400];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(words, sizeof(words), format, arguments);
    va_end(arguments);
    buf_printf(text, "%s%s.", text->size_bytes > 0 ? " " : "", words);
}

void spec_explain_field(const struct spec_schema_field *field, struct buf *text)
{
    if (field->support == SPEC_REFUSED)
        sentence(text, "Not supported: %s",
                 field->reason != NULL ? field->reason : "no reason given");
    if (field->support == SPEC_IGNORED)
        sentence(text, "Ignored: %s", field->reason != NULL ? field->reason : "it has no effect");
    if (field->support == SPEC_SERVER)
        sentence(text, "Set by the cluster");
    if (field->support != SPEC_SUPPORTED)
        return;
    if (field->format != SPEC_FORMAT_ANY)
        sentence(text, "Format: %s", format_texts[field->format]);
    if (field->min != 0 || field->max != 0)
        sentence(text, "From %lld to %lld", (long long)field->min, (long long)field->max);
    if (field->items_max > 0)
        sentence(text, "At most %u items", field->items_max);
    if (field->merge_key != NULL && field->merge_key[0] != '\0')
        sentence(text, "Items are identified by %s", field->merge_key);
    if (field->fallback != NULL && field->type != SPEC_TYPE_OBJECT)
        sentence(text, "Default: %s", field->fallback[0] != '\0' ? field->fallback : "\"\"");
}

void spec_explain_type(const struct spec_schema_field *field, struct buf *text)
{
    static const char *const names[] = {
        [SPEC_TYPE_ANY] = "Object",        [SPEC_TYPE_STRING] = "string",
        [SPEC_TYPE_BOOL] = "boolean",      [SPEC_TYPE_INT] = "integer",
        [SPEC_TYPE_QUANTITY] = "Quantity", [SPEC_TYPE_INT_OR_STRING] = "integer or string",
        [SPEC_TYPE_OBJECT] = "Object",
    };
    buf_printf(text, "%s%s",
               field->shape == SPEC_SHAPE_LIST  ? "[]"
               : field->shape == SPEC_SHAPE_MAP ? "map[string]"
                                                : "",
               field->object != NULL ? field->object->name : names[field->type]);
}

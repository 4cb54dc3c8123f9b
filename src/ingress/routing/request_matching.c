/* Checks the protocol, method, headers and query of a request. */
#include "routing/request_matching.h"

#include <string.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/percent.h"

/* Reads the line at `*lines`, and advances past it. Returns false if there is none. */
static bool take_condition(const char **lines, struct bytes *ret_name, struct bytes *ret_value)
{
    const char *equals = *lines != NULL ? strchr(*lines, '=') : NULL;
    const char *end = equals != NULL ? strchr(equals, '\n') : NULL;
    if (end == NULL)
        return false;
    *ret_name = (struct bytes){(const uint8_t *)*lines, (size_t)(equals - *lines)};
    *ret_value = (struct bytes){(const uint8_t *)equals + 1, (size_t)(end - equals - 1)};
    *lines = end + 1;
    return true;
}

static uint32_t count_conditions(const char *lines)
{
    struct bytes name, value;
    uint32_t count = 0;
    while (count < UINT8_MAX && take_condition(&lines, &name, &value))
        count++;
    return count;
}

static bool has_method(const struct route_conditions *conditions)
{
    return conditions->method != NULL && conditions->method[0] != '\0';
}

uint32_t route_conditions_rank(const struct route_conditions *conditions)
{
    return (uint32_t)has_method(conditions) << 16 | count_conditions(conditions->headers) << 8 |
           count_conditions(conditions->parameters);
}

static bool has_header(const struct http1_head *head, struct bytes name, struct bytes value)
{
    for (size_t i = 0; i < head->fields_count; i++) {
        const struct http1_field *field = &head->fields[i];
        if (field->name.size_bytes == name.size_bytes && bytes_equal(field->value, value) &&
            strncasecmp((const char *)field->name.data, (const char *)name.data, name.size_bytes) ==
                0)
            return true;
    }
    return false;
}

/* Returns true if the part of a query is `plain` once it is decoded. */
static bool decodes_to(struct bytes encoded, struct bytes plain)
{
    size_t at = 0, count = 0;
    for (; at < encoded.size_bytes && count < plain.size_bytes; count++) {
        const int escaped = percent_escaped_at(encoded, at);
        const int byte = escaped >= 0 ? escaped : encoded.data[at] == '+' ? ' ' : encoded.data[at];
        if (byte != plain.data[count])
            return false;
        at += escaped >= 0 ? 3 : 1;
    }
    return at == encoded.size_bytes && count == plain.size_bytes;
}

/* Removes and returns the part of `*text` before the first `separator`, and drops the separator. */
static struct bytes take_until(struct bytes *text, uint8_t separator)
{
    const uint8_t *found = memchr(text->data, separator, text->size_bytes);
    const struct bytes part = {text->data,
                               found != NULL ? (size_t)(found - text->data) : text->size_bytes};
    const size_t taken_bytes = part.size_bytes + (found != NULL);
    *text = (struct bytes){text->data + taken_bytes, text->size_bytes - taken_bytes};
    return part;
}

static bool has_parameter(struct bytes target, struct bytes name, struct bytes value)
{
    (void)take_until(&target, '?');
    while (target.size_bytes > 0) {
        struct bytes parameter = take_until(&target, '&');
        if (decodes_to(take_until(&parameter, '='), name))
            return decodes_to(parameter, value);
    }
    return false;
}

static bool may_spend(struct route_request *request, size_t work)
{
    request->work += work;
    return request->work <= ROUTE_REQUEST_WORK_MAX;
}

bool route_conditions_hold(const struct route_conditions *conditions, struct route_request *request)
{
    struct bytes name, value;
    if (request == NULL)
        return conditions->rank == 0 && !conditions->excludes_http && !conditions->excludes_https;
    if ((request->secure ? conditions->excludes_https : conditions->excludes_http) ||
        (has_method(conditions) && !bytes_equal_string(request->head->method, conditions->method)))
        return false;
    for (const char *lines = conditions->headers; take_condition(&lines, &name, &value);)
        if (!may_spend(request, request->head->fields_count * (4 + value.size_bytes / 8)) ||
            !has_header(request->head, name, value))
            return false;
    for (const char *lines = conditions->parameters; take_condition(&lines, &name, &value);)
        if (!may_spend(request, request->head->target.size_bytes) ||
            !has_parameter(request->head->target, name, value))
            return false;
    return true;
}

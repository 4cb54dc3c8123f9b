#include "subjects.h"

#include <string.h>

#include "api/token.h"
#include "base/ascii.h"
#include "model/encoding/json_field.h"

bool subject_read(const json_t *subject, const char *namespace_name, struct buf *name)
{
    const char *kind = field_text(subject, "kind"), *own = field_text(subject, "namespace");
    const bool is_group = strcmp(kind, "Group") == 0;
    buf_clear(name);
    if (!is_group && strcmp(kind, "User") != 0)
        buf_printf(name, TOKEN_ACCOUNT "%s:", own[0] != '\0' ? own : namespace_name);
    buf_append_text(name, field_text(subject, "name"));
    return is_group;
}

bool subject_is_foreign(const char *user_name, const char *namespace_name)
{
    if (!string_has_prefix(user_name, TOKEN_ACCOUNT))
        return false;
    const char *own = user_name + strlen(TOKEN_ACCOUNT);
    return !string_has_prefix(own, namespace_name) || own[strlen(namespace_name)] != ':';
}

bool subjects_are_protected(const json_t *binding)
{
    return field_text(binding, "metadata.namespace")[0] == '\0' ||
           json_object_get(field_at(binding, "metadata.annotations"), SUBJECTS_BY_TENANT) == NULL;
}

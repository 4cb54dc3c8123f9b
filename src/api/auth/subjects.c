#include "src/api/auth/subjects.h"

#include <stdio.h>
#include <string.h>

#include "api/token.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/authors.h"

struct rbac_subject subject_read(const json_t *subject, const char *namespace_name,
                                 struct buf *name)
{
    const char *kind = field_text(subject, "kind"), *own = field_text(subject, "namespace");
    const bool is_group = string_equal(kind, "Group");
    buf_clear(name);
    if (!is_group && !string_equal(kind, "User"))
        buf_printf(name, TOKEN_ACCOUNT "%s:", own[0] != '\0' ? own : namespace_name);
    buf_append_text(name, field_text(subject, "name"));
    return (struct rbac_subject){is_group ? RBAC_GROUP : RBAC_USER, buf_text(name)};
}

bool subject_home(struct rbac_subject subject, char ret_name[static SUBJECT_HOME_BYTES])
{
    const char *prefix = subject.kind == RBAC_GROUP ? SUBJECT_ACCOUNTS ":" : TOKEN_ACCOUNT;
    return string_has_prefix(subject.name, prefix) &&
           sscanf(subject.name + strlen(prefix), "%63[^:/]", ret_name) == 1;
}

bool subject_is_all_accounts(struct rbac_subject subject)
{
    return subject.kind == RBAC_GROUP && string_equal(subject.name, SUBJECT_ACCOUNTS);
}

/* Earlier releases did not mark a binding for the groups that it names. */
bool subject_is_named_by_tenant(struct rbac_subject subject, const json_t *binding)
{
    const json_t *annotations = field_at(binding, "metadata.annotations");
    return field_text(binding, "metadata.namespace")[0] != '\0' &&
           (json_object_get(annotations, SUBJECTS_BY_TENANT) != NULL ||
            (subject.kind == RBAC_GROUP &&
             json_object_get(annotations, MODEL_ANNOTATION_AUTHORS) != NULL));
}

/* Kubernetes' library for authorization checks. A chain of calls collects the attributes of a
 * SubjectAccessReview, and check() passes it to the caller's authorizer. */
#include "base/array.h"
#include "model/encoding/json_field.h"
#include "src/model/cel/library.h"
#include "src/model/validation/formats.h"

/* Kubernetes' price, which allows two checks in an expression, and the work of one. */
#define CHECK_COST  350000
#define CHECK_STEPS 20000

enum part { GROUP, RESOURCE, SUBRESOURCE, NAMESPACE, NAME, PATH, ACCOUNT, PARTS_COUNT };
enum { ALLOWED, ERRORED, TEXT };

struct cel_access {
    const struct cel_authorizer *authorizer;
    const json_t *user_info;
    const char *parts[PARTS_COUNT]; /* NULL if a part is not set. */
};

struct cel_value cel_bind_authorizer(struct cel_meter *meter, const struct cel_variable *variable,
                                     const json_t *request)
{
    static const char *const fields[] = {[GROUP] = "requestResource.group",
                                         [RESOURCE] = "requestResource.resource",
                                         [SUBRESOURCE] = "requestSubResource",
                                         [NAMESPACE] = "namespace",
                                         [NAME] = "name"};
    const bool has_resource = variable->role == CEL_ROLE_REQUEST_RESOURCE;
    if (variable->authorizer == NULL)
        return cel_printf(meter, CEL_ERROR, "no such attribute(s): %s", variable->name);
    struct cel_access *access = CEL_NEW(meter, struct cel_access);
    access->authorizer = variable->authorizer;
    access->user_info = json_object_get(request, "userInfo");
    for (size_t i = 0; i < ARRAY_LENGTH(fields) && has_resource; i++)
        access->parts[i] = field_text(request, fields[i]);
    return (struct cel_value){.kind = has_resource ? CEL_RESOURCE_CHECK : CEL_AUTHORIZER,
                              .access = access};
}

static struct cel_value with_part(const struct cel_call *call, enum cel_kind kind, enum part part,
                                  const char *text)
{
    struct cel_access *access = CEL_NEW(call->meter, struct cel_access);
    *access = *call->arguments[0].access;
    access->parts[part] = text;
    return (struct cel_value){.kind = kind, .access = access};
}

static struct cel_value set_part(const struct cel_call *call)
{
    const enum part part = (enum part)call->variant;
    const char *text = cel_c_string(call->meter, call->arguments[1].text);
    if ((part == PATH || part == RESOURCE) && cel_trim(text).size_bytes == 0)
        return cel_error(part == PATH ? "path must not be empty" : "resource must not be empty");
    return with_part(call,
                     part == PATH    ? CEL_PATH_CHECK
                     : part == GROUP ? CEL_GROUP_CHECK
                                     : CEL_RESOURCE_CHECK,
                     part, text);
}

static struct cel_value set_account(const struct cel_call *call)
{
    const char *namespace_name = cel_c_string(call->meter, call->arguments[1].text);
    const char *name = cel_c_string(call->meter, call->arguments[2].text);
    if (!model_format_fits(MODEL_FORMAT_SUBDOMAIN, name))
        return cel_error("Invalid service account name");
    if (!model_format_fits(MODEL_FORMAT_LABEL_NAME, namespace_name))
        return cel_error("Invalid service account namespace");
    const struct cel_value user =
        cel_printf(call->meter, CEL_STRING, "system:serviceaccount:%s:%s", namespace_name, name);
    return with_part(call, CEL_AUTHORIZER, ACCOUNT, (const char *)user.text.data);
}

/* RBAC does not look at selectors, so they only cost what parsing them costs in Kubernetes. */
static struct cel_value set_selector(const struct cel_call *call)
{
    const size_t size = cel_size(&call->arguments[1]);
    cel_charge(call->meter, 10 + cel_scan_cost(size) + (size + 1) / 2 * 50);
    return call->arguments[0];
}

static struct cel_value check(const struct cel_call *call)
{
    const struct cel_access *access = call->arguments[0].access;
    const char *const *parts = access->parts;
    const char *verb = cel_c_string(call->meter, call->arguments[1].text);
    const json_t *user = parts[ACCOUNT] == NULL ? access->user_info : NULL;
    struct cel_value decision = {.kind = CEL_DECISION};
    cel_charge(call->meter, CHECK_COST);
    if (!cel_spend(call->meter, CHECK_STEPS))
        return decision;
    json_auto_t *review = json_pack(
        "{s:s, s:O*, s:O*, s:{s:s, s:s*, s:s*, s:s*, s:s*, s:s*, s:s*}}", "user",
        parts[ACCOUNT] != NULL ? parts[ACCOUNT] : field_text(user, "username"), "groups",
        json_object_get(user, "groups"), "extra", json_object_get(user, "extra"),
        parts[PATH] != NULL ? "nonResourceAttributes" : "resourceAttributes", "verb", verb, "path",
        parts[PATH], "group", parts[GROUP], "resource", parts[RESOURCE], "subresource",
        parts[SUBRESOURCE], "namespace", parts[NAMESPACE], "name", parts[NAME]);
    decision.boolean =
        review != NULL && access->authorizer->allows(access->authorizer->context, review);
    return decision;
}

/* A check never fails, and gives no reason. */
static struct cel_value read_decision(const struct cel_call *call)
{
    if (call->variant == TEXT)
        return CEL_STRING_OF(bytes_of_string(""));
    return CEL_BOOL_OF(call->variant == ALLOWED && call->arguments[0].boolean);
}

static const struct cel_overload overloads[] = {
    {"serviceAccount", ".authorizer string string -> authorizer", set_account},
    {"path", ".authorizer string -> pathcheck", set_part, .variant = PATH},
    {"group", ".authorizer string -> groupcheck", set_part, .variant = GROUP},
    {"resource", ".groupcheck string -> resourcecheck", set_part, .variant = RESOURCE},
    {"subresource", ".resourcecheck string -> resourcecheck", set_part, .variant = SUBRESOURCE},
    {"namespace", ".resourcecheck string -> resourcecheck", set_part, .variant = NAMESPACE},
    {"name", ".resourcecheck string -> resourcecheck", set_part, .variant = NAME},
    {"fieldSelector", ".resourcecheck string -> resourcecheck", set_selector, CEL_COST_OWN},
    {"labelSelector", ".resourcecheck string -> resourcecheck", set_selector, CEL_COST_OWN},
    {"check", ".pathcheck string -> decision", check, CEL_COST_OWN},
    {"check", ".resourcecheck string -> decision", check, CEL_COST_OWN},
    {"allowed", ".decision -> bool", read_decision, .variant = ALLOWED},
    {"errored", ".decision -> bool", read_decision, .variant = ERRORED},
    {"error", ".decision -> string", read_decision, .variant = TEXT},
    {"reason", ".decision -> string", read_decision, .variant = TEXT},
};
const struct cel_library cel_authorizers = {overloads, ARRAY_LENGTH(overloads)};

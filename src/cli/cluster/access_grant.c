/* Implements `shoal access grant`, which lets the pods of a namespace use a host path, a host port
 * or a capability. Each grant is a ClusterRole and its binding, so it can be deleted on its own. */
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "model/admission/grants.h"
#include "model/encoding/json_field.h"
#include "model/object/namespace.h"
#include "model/validation/name.h"
#include "src/cli/client/resource.h"

/* Creates or replaces the object. Takes ownership of `object`. */
static int put_grant_object(struct client *client, const struct model_kind_info *kind,
                            json_t *metadata, json_t *object, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *reply = NULL;
    resource_path(kind, NULL, field_text(metadata, "name"), &path);
    json_object_set(object, "metadata", metadata);
    return client_call_json(client, "PUT", buf_text(&path), object, &reply, error);
}

static int put_grant(struct cli *cli, struct client *client, const char *namespace_name,
                     const char *resource, const char *value, struct error *error)
{
    buf_auto_t name = BUF_INIT, message = BUF_INIT;
    buf_printf(&name, "shoal:grant:%s:%s:%016llx", namespace_name, resource,
               (unsigned long long)hash64_string(value, 0));
    json_auto_t *subject = json_pack("{s:s, s:s+}", "kind", "Group", "name",
                                     "system:serviceaccounts:", namespace_name);
    json_auto_t *owner = NULL, *metadata = json_pack("{s:s}", "name", buf_text(&name));
    if (resource_get(client, &model_kind_namespace, "", namespace_name, &owner, error) < 0)
        return -1;
    if (!namespace_is_builtin(namespace_name)) /* A later one of that name must not inherit it. */
        json_object_set_new(metadata, "ownerReferences",
                            json_pack("[{s:s, s:s, s:s, s:s}]", "apiVersion", "v1", "kind",
                                      "Namespace", "name", namespace_name, "uid",
                                      field_text(owner, "metadata.uid")));
    json_t *role =
        json_pack("{s:[{s:[s], s:[s], s:[s], s:[s]}]}", "rules", "apiGroups", MODEL_GRANT_GROUP,
                  "resources", resource, "resourceNames", value, "verbs", MODEL_GRANT_VERB);
    if (role == NULL)
        return error_set(error, ERROR_INVALID, "the value is not valid UTF-8");
    if (put_grant_object(client, &model_kind_clusterrole, metadata, role, error) < 0 ||
        put_grant_object(client, &model_kind_clusterrolebinding, metadata,
                         json_pack("{s:[O], s:{s:s, s:s, s:s}}", "subjects", subject, "roleRef",
                                   "apiGroup", model_kind_clusterrole.group, "kind", "ClusterRole",
                                   "name", buf_text(&name)),
                         error) < 0)
        return -1;
    buf_printf(&message,
               "granted %s to all pods of namespace %s; to undo: shoal delete "
               "clusterrolebinding,clusterrole %s",
               value, namespace_name, buf_text(&name));
    cli_print(cli, buf_text(&message));
    return 0;
}

static int run_grant(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    const char *operand = cli_operands_count(arguments) == 1 ? cli_operand(arguments, 0) : "";
    const size_t length = strcspn(operand, ":");
    MEM_AUTO char *namespace_name = mem_strndup(operand, length);
    if (!model_is_namespace_name(namespace_name))
        return cli_usage_error(cli, arguments, "specify one namespace");
    if (cli_values_count(arguments, "host-path") + cli_values_count(arguments, "capability") +
            cli_values_count(arguments, "host-port") ==
        0)
        return cli_usage_error(cli, arguments, "specify --host-path, --host-port or --capability");
    for (size_t i = 0; i < cli_values_count(arguments, "host-port"); i++) {
        const char *port = cli_value_at(arguments, "host-port", i);
        char *end = NULL;
        if (port[0] < '1' || strtoul(port, &end, 10) > UINT16_MAX || *end != '\0')
            return cli_usage_error(cli, arguments, "--host-port must be between 1 and 65535");
    }
    for (size_t i = 0; i < cli_values_count(arguments, "host-path"); i++)
        if (cli_value_at(arguments, "host-path", i)[0] != '/')
            return cli_usage_error(cli, arguments, "--host-path must be an absolute path");
    if (cli_connect(cli, arguments, &client, &error) < 0)
        return cli_fail(cli, &error);
    for (size_t i = 0; i < MODEL_GRANTS_COUNT; i++)
        for (size_t j = 0; j < cli_values_count(arguments, model_grantables[i].option); j++)
            if (put_grant(cli, client, namespace_name, model_grantables[i].resource,
                          cli_value_at(arguments, model_grantables[i].option, j), &error) < 0)
                return cli_fail(cli, &error);
    return CLI_OK;
}

static const struct cli_option grant_options[] = {
    {.name = "host-path",
     .value = "PATH",
     .help = "Path of a hostPath volume, exactly as pods name it",
     .repeatable = true},
    {.name = "host-port",
     .value = "PORT",
     .help = "Port that containers may use as a hostPort",
     .repeatable = true},
    {.name = "capability",
     .value = "NAME",
     .help = "Capability that containers may add, such as NET_ADMIN",
     .repeatable = true},
    {.name = NULL},
};

const struct cli_command command_access_grant = {
    .name = "access grant",
    .synopsis = "NAMESPACE",
    .summary = "Let a namespace's pods use a host path, host port or capability",
    .description =
        "The namespace stays confined. The grant applies to everyone who can write in it. Some "
        "paths\n"
        "and capabilities, such as /etc and SYS_ADMIN, amount to root access to the nodes.",
    .examples = "shoal access grant print --host-path /srv/spool\n"
                "shoal access grant vpn --capability NET_ADMIN --host-port 51820",
    .options = grant_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_grant,
};

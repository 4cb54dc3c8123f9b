/* Implements `shoal access grant`, which lets a service account create pods with a host path or a
 * capability. Each grant is a ClusterRole and its binding, so it can be deleted on its own. */
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/memory_auto.h"
#include "client/resource.h"
#include "model/admission/grants.h"
#include "model/encoding/json_field.h"
#include "model/validation/name.h"

static const struct {
    const char *option, *resource;
} grantables[] = {{"host-path", MODEL_GRANT_HOST_PATHS}, {"capability", MODEL_GRANT_CAPABILITIES}};

/* Creates or replaces the object. Takes ownership of `object`. */
static int put_grant_object(struct client *client, const struct model_kind_info *kind,
                            const char *name, json_t *object, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *reply = NULL;
    resource_path(kind, NULL, name, &path);
    (void)json_object_set_new(object, "metadata", json_pack("{s:s}", "name", name));
    return client_call_json(client, "PUT", buf_text(&path), object, &reply, error);
}

static int put_grant(struct cli *cli, struct client *client, json_t *subject, const char *resource,
                     const char *value, struct error *error)
{
    buf_auto_t name = BUF_INIT, message = BUF_INIT;
    buf_printf(&name, "shoal:grant:%s:%.100s:%s:", field_text(subject, "namespace"),
               field_text(subject, "name"), resource);
    const char *account = field_text(subject, "name");
    buf_printf(
        &name, "%016llx",
        (unsigned long long)hash64(value, strlen(value), hash64(account, strlen(account), 0)));
    json_t *role =
        json_pack("{s:[{s:[s], s:[s], s:[s], s:[s]}]}", "rules", "apiGroups", MODEL_GRANT_GROUP,
                  "resources", resource, "resourceNames", value, "verbs", MODEL_GRANT_VERB);
    if (role == NULL)
        return error_set(error, ERROR_INVALID, "the value is not valid UTF-8");
    if (put_grant_object(client, &model_kind_clusterrole, buf_text(&name), role, error) < 0 ||
        put_grant_object(client, &model_kind_clusterrolebinding, buf_text(&name),
                         json_pack("{s:[O], s:{s:s, s:s, s:s}}", "subjects", subject, "roleRef",
                                   "apiGroup", model_kind_clusterrole.group, "kind", "ClusterRole",
                                   "name", buf_text(&name)),
                         error) < 0)
        return -1;
    buf_printf(&message, "granted %s; to undo: shoal delete clusterrolebinding,clusterrole %s",
               value, buf_text(&name));
    cli_print(cli, buf_text(&message));
    return 0;
}

static int run_grant(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    struct model_key key;
    const char *operand = cli_operands_count(arguments) == 1 ? cli_operand(arguments, 0) : "";
    const size_t length = strcspn(operand, ":");
    MEM_AUTO char *namespace_name = mem_strndup(operand, length);
    if (operand[length] != ':' || !model_is_namespace_name(namespace_name) ||
        !model_key_set(&key, MODEL_KIND_SERVICEACCOUNT, namespace_name, operand + length + 1))
        return cli_usage_error(cli, arguments, "specify one service account as NAMESPACE:ACCOUNT");
    if (cli_values_count(arguments, "host-path") + cli_values_count(arguments, "capability") == 0)
        return cli_usage_error(cli, arguments, "specify --host-path or --capability");
    for (size_t i = 0; i < cli_values_count(arguments, "host-path"); i++)
        if (cli_value_at(arguments, "host-path", i)[0] != '/')
            return cli_usage_error(cli, arguments, "--host-path must be an absolute path");
    json_auto_t *subject = json_pack("{s:s, s:s, s:s}", "kind", "ServiceAccount", "namespace",
                                     key.namespace_name, "name", key.name);
    if (cli_connect(cli, arguments, &client, &error) < 0)
        return cli_fail(cli, &error);
    for (size_t i = 0; i < sizeof(grantables) / sizeof(grantables[0]); i++)
        for (size_t j = 0; j < cli_values_count(arguments, grantables[i].option); j++)
            if (put_grant(cli, client, subject, grantables[i].resource,
                          cli_value_at(arguments, grantables[i].option, j), &error) < 0)
                return cli_fail(cli, &error);
    return CLI_OK;
}

static const struct cli_option grant_options[] = {
    {.name = "host-path",
     .value = "PATH",
     .help = "Path of a hostPath volume, exactly as pods name it",
     .repeatable = true},
    {.name = "capability",
     .value = "NAME",
     .help = "Capability that containers may add, such as NET_ADMIN",
     .repeatable = true},
    {.name = NULL},
};

const struct cli_command command_access_grant = {
    .name = "access grant",
    .synopsis = "NAMESPACE:ACCOUNT",
    .summary = "Let a service account create pods with a host path or capability",
    .description = "For an operator whose workloads would otherwise need a cluster administrator. "
                   "The account\n"
                   "still needs a role that lets it write them. Some paths and capabilities, such "
                   "as /etc and\n"
                   "SYS_ADMIN, amount to root access to the nodes.",
    .examples = "shoal access grant print:operator --host-path /srv/spool\n"
                "shoal access grant vpn:operator --capability NET_ADMIN",
    .options = grant_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_grant,
};

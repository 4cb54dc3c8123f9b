/* shoal node remove: everything that follows from the loss of a node (docs/adr/0313). After one
 * confirmation, it takes over the vote, removes the nodes and fails over their volumes. */
#include <string.h>

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/harm.h"
#include "model/object/volume_policy.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/resource.h"
#include "src/cli/confirm.h"
#include "src/cli/volumes/volume.h"

#define RESET_PATH      "/shoal/v1/roster/reset"
#define END_LEASES_PATH "/shoal/v1/leases/end"
#define HEARD_PATH      "/shoal/v1/heard"
/* A node that has just lost power has recent packets and renewals, and any lease has recent
 * renewals after a takeover. */
#define END_LEASES_MS      (2 * MODEL_LEASE_QUIET_MS)
#define END_LEASES_POLL_MS 500

struct removal {
    struct cli *cli;
    const struct cli_arguments *arguments;
    struct client *client;
    json_t *takeover; /* The set of the names that must be off for it. Empty if none is needed. */
    json_t *nodes;    /* Maps each operand to the details of its dry run, or to null. */
    json_t *disks;    /* The volumes of the nodes that are up. Read on first use. */
    json_t *plans;    /* The failovers. */
    bool loses, needs_off;
    bool is_off;     /* The user has confirmed that, or has to. */
    bool is_partial; /* A node can only be removed after the takeover, if at all. */
};

static void join_keys(json_t *object, const char *separator, struct buf *text)
{
    JSON_OBJECT_FOREACH (name, value, object)
        buf_printf(text, "%s%s", text->size_bytes > 0 ? separator : "", name);
}

static bool is_named(const struct removal *removal, const char *name)
{
    JSON_OBJECT_FOREACH (operand, details, removal->nodes)
        if (string_equal(operand, name) || string_equal(field_text(details, "name"), name))
            return true;
    return false;
}

/* Deletes the Node. `options` is the DeleteOptions, and is consumed. */
static int delete_node(struct client *client, const char *name, bool loses, bool is_off,
                       json_t *options, json_t **ret_status, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(&model_kind_node, NULL, name, &path);
    buf_printf(&path, "?keepVolumes=%s&nodeIsOff=%s", loses ? "true" : "false",
               is_off ? "true" : "false");
    return client_call_json(client, "DELETE", buf_text(&path), options, ret_status, error);
}

static int request_end_of_leases(struct client *client, const char *node, bool is_dry_run,
                                 json_t **ret_response, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    percent_append(&path, END_LEASES_PATH "?node=", node);
    buf_append_text(&path, is_dry_run ? "&dryRun=true" : "");
    return client_call_json(client, "POST", buf_text(&path), NULL, ret_response, error);
}

/* ---- Planning */

/* A user who may not take over can still remove a node while there is a majority. */
static int plan_takeover(struct removal *removal, struct error *error)
{
    json_auto_t *plan = NULL;
    struct error failure = ERROR_INIT;
    if (client_get(removal->client, RESET_PATH, &plan, &failure) < 0 &&
        failure.code != ERROR_DENIED) {
        *error = failure;
        return -1;
    }
    /* Anyone on the network can forge the evidence, so it must not prevent a takeover. */
    if (field_true(plan, "lockedOut") && !cli_flag(removal->arguments, "node-is-off", false))
        return error_set(error, ERROR_CONFLICT,
                         "the other nodes are running, but this one has missed a key rotation; see "
                         "`shoal status`");
    for (const char *name = field_text(plan, "mustBeOff"); *name != '\0';) {
        const size_t length = strcspn(name, " ");
        json_object_setn_new(removal->takeover, name, length, json_true());
        name += length + (name[length] == ' ');
    }
    return 0;
}

/* A voter need not be a Node, and neither its removal nor a webhook must hold up the takeover. */
static int plan_node(struct removal *removal, const char *name, struct error *error)
{
    json_auto_t *status = NULL;
    if (delete_node(removal->client, name, true, true, json_pack("{s:[s]}", "dryRun", "All"),
                    &status, error) < 0) {
        /* A node that was removed earlier may still have leases. */
        if (json_object_get(removal->takeover, name) == NULL &&
            (error->code != ERROR_NOT_FOUND ||
             !cli_flag(removal->arguments, "node-is-off", false) ||
             request_end_of_leases(removal->client, name, true, NULL, &ERROR_INIT) < 0))
            return -1;
        if (error->code != ERROR_NOT_FOUND)
            removal->is_partial = cli_fail(removal->cli, error) != CLI_OK;
        *error = ERROR_INIT;
    }
    json_object_set(removal->nodes, name,
                    status != NULL ? field_at(status, "details") : json_null());
    return 0;
}

static int explain_takeover(struct removal *removal, struct error *error)
{
    buf_auto_t names = BUF_INIT;
    join_keys(removal->takeover, " ", &names);
    JSON_OBJECT_FOREACH (name, value, removal->takeover)
        if (!is_named(removal, name))
            return error_set(error, ERROR_CONFLICT,
                             "this node does not reach a majority of the voters. Bring them back, "
                             "or power off all of these nodes and take over with `shoal node "
                             "remove %s`",
                             buf_text(&names));
    if (names.size_bytes == 0)
        return 0;
    fprintf(removal->cli->io.out,
            "There is no majority of the voters, so this node takes over the vote.\n"
            "  Writes that have reached none of the remaining nodes are lost.\n"
            "  You must keep %s off until reinstalled, or able to reach this node.\n"
            "  Old voters that start without hearing of the takeover can be a second majority.\n"
            "  StatefulSets and volumes then run twice, and only one side's writes stay in use.\n",
            buf_text(&names));
    removal->needs_off = true;
    return 0;
}

/* Returns the node that may have the PVC's own data after a reinstallation, or NULL. That data is
 * newer than any replica. A volume has no state until its node has examined it. */
static const char *find_reinstalled(const struct removal *removal, const char *claim_key)
{
    JSON_ARRAY_FOREACH (node, field_at(removal->disks, "items"))
        JSON_ARRAY_FOREACH (volume, field_at(node, "volumes"))
            if (string_equal(field_text(volume, "claim"), claim_key) &&
                (is_named(removal, field_text(node, "node")) || field_at(volume, "state") == NULL ||
                 string_equal(field_text(volume, "state"), "Recovering")))
                return field_text(node, "node");
    return NULL;
}

static bool is_planned(const struct removal *removal, const struct model_key *claim)
{
    JSON_ARRAY_FOREACH (plan, removal->plans)
        if (string_equal(field_text(plan, "namespace"), claim->namespace_name) &&
            field_find(field_at(plan, "claims"), "name", claim->name) != NULL)
            return true;
    return false;
}

static int plan_failover(struct removal *removal, const struct model_key *key, struct error *error)
{
    json_auto_t *plan = NULL;
    bool needs_off = false;
    if (failover_read_plan(removal->client, key->namespace_name, key->name, NULL, &plan, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (claim, field_at(plan, "claims")) {
        if (!field_true(claim, "fenced") && !is_named(removal, field_text(claim, "from")))
            return error_set(error, ERROR_CONFLICT, "its pod also has a volume on node %s",
                             field_text(claim, "from"));
        needs_off = needs_off || !field_true(claim, "fenced");
    }
    removal->needs_off = removal->needs_off || needs_off;
    failover_explain(removal->cli, plan);
    json_array_append(removal->plans, plan);
    return 0;
}

static void explain_cause(struct removal *removal, const json_t *cause)
{
    const struct cli_io *io = &removal->cli->io;
    const char *reason = field_text(cause, "reason"), *message = field_text(cause, "message");
    struct error error = ERROR_INIT;
    struct model_key key;
    removal->loses = true;
    removal->needs_off = removal->needs_off || string_equal(reason, MODEL_CAUSE_PINNED);
    if (removal->disks == NULL)
        (void)client_get(removal->client, "/shoal/v1/volumes", &removal->disks, &error);
    const char *reinstalled = find_reinstalled(removal, field_text(cause, "field"));
    const bool has_key = model_key_parse(field_text(cause, "field"), &key);
    if (has_key && reinstalled != NULL)
        fprintf(
            io->out,
            "persistentvolumeclaim/%s in %s does not fail over, because %s still has its data.\n"
            "  If `shoal volume list -A` shows that as orphaned, adopt or delete it.\n",
            key.name, key.namespace_name, reinstalled);
    else if (!has_key || !string_equal(reason, MODEL_CAUSE_REPLICATED))
        fprintf(io->err, "Warning: %s.\n", message);
    else if (!is_planned(removal, &key) &&
             (removal->disks == NULL || plan_failover(removal, &key, &error) < 0))
        fprintf(io->err, "Warning: %s. It does not fail over: %s\n", message, error.message);
}

static int plan_removal(struct removal *removal, struct error *error)
{
    int result = plan_takeover(removal, error);
    for (size_t i = 0; result == 0 && i < cli_operands_count(removal->arguments); i++)
        result = plan_node(removal, cli_operand(removal->arguments, i), error);
    if (result < 0 || explain_takeover(removal, error) < 0)
        return -1;
    JSON_OBJECT_FOREACH (name, details, removal->nodes)
        JSON_ARRAY_FOREACH (cause, field_at(details, "causes"))
            explain_cause(removal, cause);
    removal->is_off = removal->needs_off || cli_flag(removal->arguments, "node-is-off", false);
    return 0;
}

/* ---- Carrying it out */

static int confirm_removal(const struct removal *removal, struct error *error)
{
    buf_auto_t names = BUF_INIT, question = BUF_INIT;
    const bool are_several = json_object_size(removal->nodes) > 1;
    if (cli_flag(removal->arguments, "node-is-off", false))
        return 0;
    if (!removal->needs_off)
        return removal->loses ? cli_confirm(removal->cli, removal->arguments, error) : 0;
    join_keys(removal->nodes, ", ", &names);
    fputs("A node that is only unreachable keeps writing, so that data would have two writers.\n",
          removal->cli->io.out);
    buf_printf(&question, "%s %s powered off, or reinstalled since going down?",
               are_several ? "Are" : "Is", buf_text(&names));
    return confirm_ask(removal->cli, buf_text(&question),
                       "--node-is-off once the node is powered off", error);
}

static void warn_not_checked(const struct removal *removal, const char *name, const json_t *peers)
{
    buf_auto_t names = BUF_INIT;
    json_list_join(peers, NULL, ", ", &names);
    if (names.size_bytes > 0)
        fprintf(removal->cli->io.err,
                "Warning: it is unknown whether %s still receives packets from %s.\n",
                buf_text(&names), name);
}

/* A peer that is slow to respond is queried again. An older agent cannot tell at all, which must
 * not prevent a takeover. A user who may not ask cannot act on the confirmation either. */
static int require_silence(const struct removal *removal, const char *name, const char *node,
                           struct error *error)
{
    const uint64_t until_ms = client_now_ms(removal->client) + END_LEASES_MS;
    buf_auto_t path = BUF_INIT;
    percent_append(&path, HEARD_PATH "?node=", node);
    for (;;) {
        json_auto_t *response = NULL;
        struct error failure = ERROR_INIT;
        if (client_get(removal->client, buf_text(&path), &response, &failure) < 0 &&
            failure.code != ERROR_NOT_FOUND && failure.code != ERROR_DENIED) {
            *error = failure;
            return -1;
        }
        if (failure.code == ERROR_NOT_FOUND) {
            fprintf(removal->cli->io.err,
                    "Warning: this agent is too old to check, so it is unknown whether any node "
                    "still receives packets from %s.\n",
                    name);
            return 0;
        }
        const json_t *hearer = json_array_get(field_at(response, "heardBy"), 0);
        const json_t *not_checked = field_at(response, "notChecked");
        const bool is_last = client_now_ms(removal->client) >= until_ms;
        if (hearer == NULL && (is_last || json_array_size(not_checked) == 0)) {
            warn_not_checked(removal, name, not_checked);
            return 0;
        }
        if (is_last)
            return error_set(error, ERROR_CONFLICT,
                             "node %s is not off, because %s still receives packets from it. "
                             "Nothing was changed. Power it off, and try again",
                             name, json_text(hearer));
        client_sleep(removal->client, END_LEASES_POLL_MS);
    }
}

/* Returns what identifies an operand to the agent: its ID, if it is still a Node. */
static const char *identity_of(const char *name, const json_t *details)
{
    return json_is_null(details) ? name : field_text(details, "uid");
}

static int check_confirmation(const struct removal *removal, struct error *error)
{
    JSON_OBJECT_FOREACH (name, details, removal->nodes)
        if (removal->is_off &&
            require_silence(removal, name, identity_of(name, details), error) < 0)
            return -1;
    return 0;
}

static int take_over(const struct removal *removal, struct error *error)
{
    buf_auto_t names = BUF_INIT, path = BUF_INIT;
    if (json_object_size(removal->takeover) == 0)
        return 0;
    join_keys(removal->takeover, ",", &names);
    percent_append(&path, RESET_PATH "?nodesAreOff=", buf_text(&names));
    if (client_call_json(removal->client, "POST", buf_text(&path), NULL, NULL, error) < 0)
        return -1;
    fputs("This node is now the only voter. Other nodes become voters once they are stable.\n",
          removal->cli->io.out);
    return 0;
}

/* Without a confirmation, only names the leases. An older agent, or a user who is not an
 * administrator, leaves them to expire. */
static int end_leases_of(const struct removal *removal, const char *name, const char *node,
                         struct error *error)
{
    const uint64_t until_ms = client_now_ms(removal->client) + END_LEASES_MS;
    json_auto_t *response = NULL;
    struct error failure = ERROR_INIT;
    while (request_end_of_leases(removal->client, node, !removal->is_off, &response, &failure) <
           0) {
        if (removal->is_off && failure.code == ERROR_DENIED)
            fprintf(
                removal->cli->io.err,
                "Warning: only an administrator can end the leases of %s, so they must expire.\n",
                name);
        if (!removal->is_off || failure.code == ERROR_NOT_FOUND || failure.code == ERROR_DENIED)
            return 0;
        if (client_now_ms(removal->client) >= until_ms) {
            *error = failure;
            return -1;
        }
        failure = ERROR_INIT;
        client_sleep(removal->client, END_LEASES_POLL_MS);
    }
    JSON_ARRAY_FOREACH (lease, field_at(response, "leases"))
        fprintf(removal->cli->io.out,
                removal->is_off ? "The lease of %s has ended, so it can start on another node.\n"
                                : "%s cannot start on another node until its lease expires.\n",
                field_text(lease, "name"));
    if (!removal->is_off && json_array_size(field_at(response, "leases")) > 0)
        fprintf(
            removal->cli->io.out,
            "  If the node is powered off, `shoal node remove %s --node-is-off` ends the wait.\n",
            node); /* A reinstalled node may have the name. */
    return 0;
}

static int end_leases(const struct removal *removal, struct error *error)
{
    JSON_OBJECT_FOREACH (name, details, removal->nodes)
        if (end_leases_of(removal, name, identity_of(name, details), error) < 0)
            return -1;
    return 0;
}

/* A reinstalled node may have the name, and the agent rejects a removal with unconfirmed losses. */
static int remove_nodes(const struct removal *removal, struct error *error)
{
    JSON_OBJECT_FOREACH (name, details, removal->nodes) {
        if (json_is_null(details))
            continue;
        json_t *options =
            json_pack("{s:{s:s}}", "preconditions", "uid", field_text(details, "uid"));
        if (delete_node(removal->client, name, removal->loses, removal->needs_off, options, NULL,
                        error) < 0)
            return -1;
        fprintf(removal->cli->io.out, "node/%s removed; it rejoins if its agent starts again\n",
                field_text(details, "name"));
    }
    return 0;
}

static int run_node_remove(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    if (cli_operands_count(arguments) == 0)
        return cli_usage_error(cli, arguments, "specify a node");
    json_auto_t *takeover = json_object(), *nodes = json_object(), *plans = json_array();
    struct removal removal = {
        .cli = cli, .arguments = arguments, .takeover = takeover, .nodes = nodes, .plans = plans};
    /* The removal precedes the failovers, because a minority of the nodes fails over nothing. */
    int result =
        cli_connect(cli, arguments, &removal.client, &error) < 0 ||
                plan_removal(&removal, &error) < 0 || confirm_removal(&removal, &error) < 0 ||
                check_confirmation(&removal, &error) < 0 || take_over(&removal, &error) < 0 ||
                end_leases(&removal, &error) < 0 || remove_nodes(&removal, &error) < 0
            ? -1
            : 0;
    if (result == 0 &&
        (!failover_carry_out(cli, removal.client, plans, removal.is_off) || removal.is_partial))
        result = error_set(&error, ERROR_UNAVAILABLE, "run the command again to finish");
    json_decref(removal.disks);
    return result == 0 ? CLI_OK : cli_fail(cli, &error);
}

static const struct cli_option node_remove_options[] = {
    {.name = "node-is-off",
     .help = "Confirm that the nodes are off, end their leases, and accept the loss"},
    CLI_OPTION_YES,
    {.name = NULL},
};

const struct cli_command command_node_remove = {
    .name = "node remove",
    .synopsis = "NAME|ID...",
    .summary = "Remove failed nodes, and continue without them",
    .description =
        "Replaces the node's pods and replicas, and fails its volumes over to their replicas. If\n"
        "most voters are down, takes over the vote; name all of them. A new node can join with\n"
        "the same name and address. You can run the command again after an error.\n"
        "\n"
        "If anything is lost, the command shows it and asks once. It asks whether the node is\n"
        "powered off if it takes over the vote, or releases a volume that has no lease. --yes\n"
        "does not answer that question. That confirmation also ends the node's leases, so that\n"
        "its StatefulSets and volumes move at once. It fails while any node still hears it.\n"
        "\n"
        "The node keeps the cluster key, and rejoins if its agent starts again. For a node that\n"
        "may be compromised, use `shoal node ban`. For a node that is running, use `shoal node "
        "leave`.",
    .examples = "shoal node remove worker-7\n"
                "shoal node remove m1 m3 --node-is-off",
    .options = node_remove_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_node_remove,
};

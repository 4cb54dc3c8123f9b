/* Implements `shoal access revoke`, which removes a user and lists what they leave behind. */
#include <string.h>

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/authors.h"
#include "src/cli/client/resource.h"
#include "src/cli/cluster/access.h"
#include "src/cli/output/table.h"

/* How long the command waits for all nodes to confirm. Gossip reaches them within two seconds. */
#define CONFIRM_WAIT_MS 3000
#define CONFIRM_POLL_MS 200
#define CHECK_HINT      "To ask again, run `shoal access revoke %s --check`.\n"

static void add_leftover(struct table *table, const char *namespace_name, const char *title,
                         const char *reason, const char *user)
{
    table_cell(table, TONE_NONE, "%s", namespace_name[0] != '\0' ? namespace_name : "-");
    table_cell(table, TONE_BOLD, "%s", title);
    table_cell(table, TONE_NONE, "%s %s", reason, user);
}

/* Returns how the object concerns the user, or NULL if it does not. */
static const char *leftover_reason(const json_t *object, const char *user)
{
    const char *authors = json_text(
        json_object_get(field_at(object, "metadata.annotations"), MODEL_ANNOTATION_AUTHORS));
    JSON_ARRAY_FOREACH (subject, field_at(object, "subjects"))
        if (string_equal(field_text(subject, "kind"), "User") &&
            string_equal(field_text(subject, "name"), user))
            return "applies to any future user named";
    if (model_authors_have(authors, user))
        return "written by";
    return model_authors_have(authors, MODEL_AUTHORS_OTHERS) ? "possibly written by" : NULL;
}

static void add_objects_of(struct table *table, const struct model_kind_info *kind,
                           const json_t *objects, const json_t *users)
{
    JSON_ARRAY_FOREACH (object, objects)
        JSON_ARRAY_FOREACH (user, users) {
            buf_auto_t title = BUF_INIT;
            const char *reason = leftover_reason(object, json_text(user));
            if (reason == NULL)
                continue;
            resource_title(kind, field_text(object, "metadata.name"), &title);
            add_leftover(table, field_text(object, "metadata.namespace"), buf_text(&title), reason,
                         json_text(user));
        }
}

/* Finds what the users of a revocation leave behind. A confined credential has neither written nor
 * been granted anything outside its namespace, except through a ClusterRoleBinding, which the
 * namespace's administrator cannot read. */
static int find_leftovers(struct client *client, const json_t *revocation, struct table *table,
                          struct error *error)
{
    const char *user = field_text(revocation, "user");
    const char *name = user[0] != '\0' ? user : field_text(revocation, "name");
    const char *scope = user[0] != '\0' ? "" : field_text(revocation, "namespace");
    json_auto_t *users = json_pack("[s, O*]", name, field_at(revocation, "alias"));
    if (!string_equal(field_text(revocation, "name"), name))
        json_array_append(users, field_at(revocation, "name"));
    json_array_extend(users, field_at(revocation, "ended"));
    JSON_ARRAY_FOREACH (credential, field_at(revocation, "remaining")) {
        buf_auto_t title = BUF_INIT;
        buf_printf(&title, "credential/%s", json_text(credential));
        add_leftover(table, "", buf_text(&title), "still valid, and created by", name);
    }
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        json_auto_t *objects = NULL;
        if (!model_kind_has_authors(kind))
            continue;
        if (resource_list(client, kind, kind->namespaced && scope[0] != '\0' ? scope : NULL,
                          &objects, error) == 0)
            add_objects_of(table, kind, objects, users);
        else if (error->code == ERROR_DENIED && scope[0] != '\0' && !kind->namespaced)
            *error = ERROR_INIT;
        else
            return -1;
    }
    return 0;
}

static void print_names(struct cli *cli, const char *heading, const json_t *names)
{
    buf_auto_t text = BUF_INIT;
    buf_append_text(&text, heading);
    json_list_join(names, NULL, ", ", &text);
    if (json_array_size(names) > 0)
        cli_print(cli, buf_text(&text));
}

/* ---- Confirmation */

/* Asks the nodes until all have confirmed the revocation, or the wait is over. */
static int await_confirmation(struct client *client, const char *name, json_t **ret_state,
                              struct error *error)
{
    const uint64_t until_ms = client_now_ms(client) + CONFIRM_WAIT_MS;
    buf_auto_t path = BUF_INIT;
    percent_append(&path, "/shoal/v1/revocations?name=", name);
    for (;;) {
        json_auto_t *state = NULL;
        if (client_get(client, buf_text(&path), &state, error) < 0)
            return -1;
        if (json_array_size(field_at(state, "unconfirmed")) == 0 ||
            client_now_ms(client) >= until_ms) {
            *ret_state = json_incref(state);
            return 0;
        }
        client_sleep(client, CONFIRM_POLL_MS);
    }
}

/* Lists the nodes that have not confirmed a revocation. It advises banning them only if the
 * responding node has a majority, because otherwise they may be the majority themselves. */
static void print_unconfirmed(FILE *out, const char *name, const json_t *state)
{
    buf_auto_t names = BUF_INIT;
    json_list_join(field_at(state, "unconfirmed"), NULL, ", ", &names);
    fprintf(out,
            "These nodes have not confirmed the revocation: %s\n"
            "Until they have it, they accept the user's reads and plain applies, and pass those\n"
            "writes on when they reconnect.\n",
            buf_text(&names));
    if (field_true(state, "hasMajority")) {
        fputs("If the user is hostile, ban them now, and reinstall them before they return:\n",
              out);
        JSON_ARRAY_FOREACH (node, field_at(state, "unconfirmed"))
            fprintf(out, "  shoal node ban %s\n", json_text(node));
    } else {
        fputs("They include a majority of the voters, so the user may still have full access.\n"
              "Revoke the user on one of them too. If the user is hostile, ban the nodes that\n"
              "it names.\n",
              out);
    }
    fprintf(out, CHECK_HINT, name);
}

/* Prints which nodes have not confirmed the revocation. Returns true if all have. */
static bool report_confirmation(struct cli *cli, struct client *client, const char *name)
{
    struct error error = ERROR_INIT;
    json_auto_t *state = NULL;
    if (await_confirmation(client, name, &state, &error) < 0) {
        fprintf(cli->io.out, "Cannot tell which nodes have the revocation: %s\n" CHECK_HINT,
                error.message, name);
        return false;
    }
    const bool is_complete = json_array_size(field_at(state, "unconfirmed")) == 0;
    if (is_complete)
        cli_print(cli, "All nodes have confirmed the revocation.");
    else
        print_unconfirmed(cli->io.out, name, state);
    return is_complete;
}

/* ---- The command */

/* Lists first, because the revocation may end the client's own token. A failed list must not
 * prevent the revocation. */
static int run_revoke(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT, listing = ERROR_INIT;
    struct client *client = NULL;
    json_auto_t *plan = NULL, *reply = NULL;
    buf_auto_t path = BUF_INIT, plan_path = BUF_INIT, query = BUF_INIT;
    table_auto_t table = TABLE_INIT;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments,
                               "specify one user or credential; see `shoal access list`");
    const char *name = cli_operand(arguments, 0);
    /* The name of a provider's user can have slashes, which a path segment cannot hold. */
    if (strchr(name, '/') != NULL)
        percent_append(&query, "?name=", name);
    percent_append(&path, ACCESS_PATH "/", query.size_bytes > 0 ? "-" : name);
    buf_printf(&plan_path, "%s/dependents%s", buf_text(&path), buf_text(&query));
    buf_append_text(&path, buf_text(&query));
    if (cli_connect(cli, arguments, &client, &error) < 0)
        return cli_fail(cli, &error);
    if (cli_flag(arguments, "check", false))
        return report_confirmation(cli, client, name) ? CLI_OK : CLI_FAILURE;
    TABLE_COLUMNS(&table, "NAMESPACE", "LEFT BEHIND", "REASON");
    if (client_get(client, buf_text(&plan_path), &plan, &listing) == 0)
        (void)find_leftovers(client, plan, &table, &listing);
    const bool is_dry_run = cli_flag(arguments, "dry-run", false);
    if (!is_dry_run &&
        client_call_json(client, "DELETE", buf_text(&path), NULL, &reply, &error) < 0)
        return cli_fail(cli, &error);
    if (!is_dry_run) {
        cli_print(cli, "revoked");
        (void)report_confirmation(cli, client, name);
    }
    if (field_at(plan, "user") != NULL)
        fprintf(cli->io.out,
                "This applies to the identity provider's user %s. Check the spelling, and "
                "disable the user at the provider, or they can log in again.\n",
                field_text(plan, "user"));
    print_names(cli, "Credentials that end with it: ", field_at(plan, "ended"));
    print_names(cli, "Credentials that lose some tokens: ", field_at(plan, "reduced"));
    if (listing.code != ERROR_NONE) {
        error_prefix(&listing, "cannot list what the user leaves behind");
        return cli_fail(cli, &listing);
    }
    table_print_or(&table, cli, cli->io.out, "No workload or binding names this user.");
    if (!string_equal(field_text(plan, "role"), "view"))
        cli_print(cli, "The user may know the values of Secrets, and may hold tokens that a pod "
                       "has requested.\nChange those Secrets. Delete the service accounts that the "
                       "user could use, and create them again.");
    return CLI_OK;
}

static const struct cli_option revoke_options[] = {
    {.name = "check", .help = "Only ask the nodes again, and fail unless all have the revocation"},
    {.name = "dry-run", .help = "Only show what would end, and what would be left behind"},
    {.name = NULL},
};

const struct cli_command command_access_revoke = {
    .name = "access revoke",
    .synopsis = "NAME",
    .summary = "Remove a user, and list what they leave behind",
    .description =
        "Revokes the credential, and all credentials and service account tokens that were created\n"
        "with it. Open requests, including watches, are aborted. Workloads and role bindings are\n"
        "listed, but not changed. NAME can also be a user of the identity provider.\n"
        "The command names the nodes that have not confirmed the revocation after three seconds.\n"
        "They still accept the user's plain applies, so ban them if the user is hostile.",
    .options = revoke_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_revoke,
};

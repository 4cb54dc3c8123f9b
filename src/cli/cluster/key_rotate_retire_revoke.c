/* shoal key rotate, retire and revoke: manage the cluster's key ring. Key material is never shown.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/client.h"
#include "src/cli/confirm.h"
#include "src/cli/output/output.h"
#include "src/cli/output/table.h"

#define KEYS_PATH "/shoal/v1/keys"
#define POLL_MS   200
/* Default timeout; enough to broadcast, detect a failed node and compare digests twice. */
#define TIMEOUT_TEXT "90s"
/* Kubernetes' client libraries read their token again once a minute. */
#define OVERLAP_TEXT   "2m"
#define OVERLAP_MS_MAX (24 * UINT64_C(3600000))

/* ---- Requests */

static int step(struct client *client, const char *action, int64_t id, bool force,
                json_t **ret_ring, struct error *error)
{
    json_t *body =
        json_pack("{s:s, s:I, s:b}", "action", action, "id", (json_int_t)id, "force", force);
    return client_call_json(client, "POST", KEYS_PATH, body, ret_ring, error);
}

struct rotation {
    struct cli *cli;
    struct client *client;
    uint64_t timeout_ms, until_ms;
    struct error *error;
    bool is_unfinished;    /* A new key is installed, and steps remain. */
    bool has_overlap;      /* The old CA and signing key are valid beside new ones. */
    bool has_old_data_key; /* According to the last response to `repeat_step`. */
    bool keeps_data_key;   /* `remove_replaced_keys` failed because that key is still needed. */
};

static bool wait_to_retry(struct rotation *rotation)
{
    if (client_now_ms(rotation->client) + POLL_MS > rotation->until_ms)
        return false;
    client_sleep(rotation->client, POLL_MS);
    return true;
}

/* Retries a step while the nodes are not ready for it. Any other response is final. */
static int retry_step(struct rotation *rotation, const char *action, int64_t id, bool force,
                      json_t **ret_ring)
{
    for (;;) {
        *rotation->error = ERROR_INIT;
        if (step(rotation->client, action, id, force, ret_ring, rotation->error) == 0)
            break;
        if (rotation->error->code != ERROR_UNAVAILABLE)
            return -1;
        output_progress(rotation->cli, "waiting: %s", rotation->error->message);
        if (!wait_to_retry(rotation)) {
            output_progress_end(rotation->cli);
            return error_prefix(rotation->error, "timed out; run the command again to resume");
        }
    }
    output_progress_end(rotation->cli);
    return 0;
}

/* Waits until every live node holds exactly the keys of the ring. */
static int wait_settled(struct rotation *rotation)
{
    for (;;) {
        json_auto_t *ring = NULL;
        if (client_get(rotation->client, KEYS_PATH, &ring, rotation->error) < 0)
            return -1;
        bool settled = field_true(ring, "settled");
        if (settled)
            return 0;
        output_progress(rotation->cli, "waiting for all live nodes to confirm");
        if (!wait_to_retry(rotation))
            return error_set(rotation->error, ERROR_TIMEOUT,
                             "timed out waiting for all live nodes to confirm the key change; see "
                             "`shoal key list`");
    }
}

static const json_t *find_state(const json_t *ring, const char *state)
{
    return field_find(field_at(ring, "keys"), "state", state);
}

static void print(struct cli *cli, const char *before, int64_t id, const char *after)
{
    char line[160];
    TEXT_FORMAT(line, "%s%lld%s", before, (long long)id, after);
    cli_print(cli, line);
}

/* ---- Rotate */

/* Installs a new key, or reuses the key of an interrupted rotation. */
static int install_key(struct rotation *rotation, const json_t *ring, int64_t *ret_id)
{
    const json_t *pending = find_state(ring, "installed");
    json_t *response = NULL;
    if (pending != NULL) {
        *ret_id = field_number(pending, "id", 0);
        print(rotation->cli, "key ", *ret_id, " is already installed: resuming its rotation");
        return 0;
    }
    if (step(rotation->client, "install", 0, false, &response, rotation->error) < 0)
        return -1;
    *ret_id = field_number(response, "id", 0);
    json_decref(response);
    return 0;
}

/* Removes all keys except the primary key. Key `forced` is removed even if that locks nodes out. */
static int remove_others(struct rotation *rotation, int64_t forced)
{
    json_auto_t *ring = NULL;
    int result = 0;
    if (client_get(rotation->client, KEYS_PATH, &ring, rotation->error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (key, field_at(ring, "keys")) {
        int64_t id = field_number(key, "id", 0);
        if (!string_equal(field_text(key, "state"), "opening"))
            continue;
        struct error *error = rotation->error;
        if (retry_step(rotation, "remove", id, id == forced, NULL) == 0) {
            print(rotation->cli, "key ", id, " is removed");
        } else {
            result = error_prefix(error, "cannot remove key %lld, so it is still accepted",
                                  (long long)id);
            break;
        }
    }
    return result;
}

/* Repeats an action that takes one step at a time, until the agent has nothing left to do. */
static int repeat_step(struct rotation *rotation, const char *action, const char *what)
{
    for (;;) {
        json_auto_t *response = NULL;
        if (retry_step(rotation, action, 0, false, &response) < 0)
            return -1;
        rotation->has_old_data_key = field_true(response, "hasOldDataKey");
        if (!field_true(response, "renewed"))
            return 0;
        if (field_true(response, "progressed"))
            rotation->until_ms = client_now_ms(rotation->client) + rotation->timeout_ms;
        if (!wait_to_retry(rotation))
            return error_set(rotation->error, ERROR_TIMEOUT,
                             "timed out %s; run `shoal key rotate` again to resume", what);
    }
}

#define DATA_KEY_KEPT     "the old key of the Secrets is kept until `shoal key retire` succeeds: "
#define DATA_KEY_DEFERRED DATA_KEY_KEPT "a node is unreachable; start it or remove it"

/* Removes the old data keys and cluster keys. Fails with ERROR_CONFLICT if one has to be kept. A
 * data key that is still needed must not keep a cluster key valid, which may have been stolen. */
static int remove_replaced_keys(struct rotation *rotation, int64_t forced)
{
    const int resealed = repeat_step(rotation, "reseal", "re-encrypting the Secrets");
    const struct error cause = *rotation->error;
    rotation->until_ms = client_now_ms(rotation->client) + rotation->timeout_ms;
    if (remove_others(rotation, forced) < 0)
        return -1;
    rotation->keeps_data_key = resealed < 0 || (rotation->has_old_data_key && forced == 0);
    if (resealed < 0)
        return error_set(rotation->error, ERROR_CONFLICT, DATA_KEY_KEPT "%s", cause.message);
    if (rotation->has_old_data_key && forced == 0)
        return error_set(rotation->error, ERROR_CONFLICT, DATA_KEY_DEFERRED);
    if (rotation->has_old_data_key) /* A revocation is meant for nodes that are offline. */
        cli_print(rotation->cli, DATA_KEY_DEFERRED);
    return 0;
}

/* Replaces the CA and the signing key: at once if a banned node has them, and otherwise with an
 * overlap. */
static int renew(struct rotation *rotation)
{
    json_auto_t *response = NULL;
    if (step(rotation->client, "renew", 0, false, &response, rotation->error) < 0)
        return -1;
    rotation->has_overlap = !field_true(response, "renewed");
    if (rotation->has_overlap)
        return repeat_step(rotation, "overlap", "distributing the new CA");
    cli_print(rotation->cli, "the certificate authority was replaced because a banned node had "
                             "its key: run `shoal kubeconfig` on a node, and `shoal kubeconfig "
                             "merge --replace` on each workstation");
    return 0;
}

/* Replaces the certificate authority last, because a client with a kubeconfig file cannot connect
 * again after that. A key that must be kept for an offline node does not prevent it. */
static int finish_rotation(struct rotation *rotation, int64_t forced)
{
    int result = remove_replaced_keys(rotation, forced);
    if (result < 0 && rotation->error->code != ERROR_CONFLICT)
        return -1;
    const struct error kept = *rotation->error;
    if ((result == 0 && wait_settled(rotation) < 0) || renew(rotation) < 0)
        return -1;
    if (rotation->has_overlap)
        cli_print(
            rotation->cli,
            "a new key signs service account tokens, and pods get a new CA beside the old one\n"
            "The old CA and signing key are still accepted. To complete the rotation, update "
            "the\nclients that `shoal key retire --dry-run` lists, and run `shoal key retire`.");
    rotation->is_unfinished = false;
    *rotation->error = kept;
    return result;
}

static int rotate(struct rotation *rotation, int64_t forced)
{
    json_auto_t *ring = NULL;
    int64_t id = 0;
    if (client_get(rotation->client, KEYS_PATH, &ring, rotation->error) < 0)
        return -1;
    int result = install_key(rotation, ring, &id);
    rotation->is_unfinished = result == 0;
    /* Do not count the time that the user took to confirm. */
    rotation->until_ms = client_now_ms(rotation->client) + rotation->timeout_ms;
    if (result == 0)
        result = retry_step(rotation, "use", id, false, NULL);
    if (result < 0)
        return -1;
    print(rotation->cli, "key ", id, " is on all live nodes and is now the sealing key");
    return finish_rotation(rotation, forced);
}

static int fail(const struct rotation *rotation)
{
    output_progress_end(rotation->cli);
    int code = cli_fail(rotation->cli, rotation->error);
    if (rotation->is_unfinished)
        fputs("The rotation is not finished, so the old keys may still be accepted. Run "
              "`shoal key rotate`\n"
              "again. If your kubeconfig file no longer works, run it as root "
              "on a node.\n",
              rotation->cli->io.err);
    return code;
}

static int begin(struct cli *cli, const struct cli_arguments *arguments,
                 struct rotation *ret_rotation, struct error *error)
{
    const char *timeout = cli_value(arguments, "timeout");
    uint64_t timeout_ms = 0;
    *ret_rotation = (struct rotation){.cli = cli, .error = error};
    if (duration_parse(timeout != NULL ? timeout : TIMEOUT_TEXT, &timeout_ms, error) < 0)
        return error_prefix(error, "--timeout");
    if (cli_connect(cli, arguments, &ret_rotation->client, error) < 0)
        return -1;
    ret_rotation->timeout_ms = timeout_ms;
    ret_rotation->until_ms = client_now_ms(ret_rotation->client) + timeout_ms;
    return 0;
}

static int run_rotate(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct rotation rotation;
    if (begin(cli, arguments, &rotation, &error) < 0 || rotate(&rotation, 0) < 0)
        return fail(&rotation);
    output_progress_end(cli);
    cli_print(cli, rotation.has_overlap ? "Earlier join tokens are no longer valid."
                                        : "Earlier join tokens and service account tokens are no "
                                          "longer valid.");
    return CLI_OK;
}

#define OPTION_KEY_TIMEOUT                                                                         \
    {.name = "timeout",                                                                            \
     .value = "DURATION",                                                                          \
     .help = "Time to wait for the nodes (default: " TIMEOUT_TEXT ")"}

static const struct cli_option rotate_options[] = {
    OPTION_KEY_TIMEOUT,
    CLI_OPTION_YES,
    {.name = NULL},
};

const struct cli_command command_key_rotate = {
    .name = "key rotate",
    .synopsis = "",
    .summary = "Replace the cluster's keys without downtime",
    .description =
        "Replaces the cluster key on all live nodes, and re-encrypts the Secrets. A key that an\n"
        "offline node still needs is kept, and that node receives the new key when it returns.\n"
        "Earlier join tokens become invalid. Then adds a new certificate authority (CA) and token\n"
        "signing key. The old ones stay valid until you run `shoal key retire`. After a ban, it\n"
        "replaces them at once instead, which invalidates all kubeconfig files. It asks for\n"
        "confirmation first.",
    .options = rotate_options,
    .remote = true,
    .run = run_rotate,
};

/* ---- Retire */

/* Gives the clients that reload their token and CA the time to do so. */
static void await_overlap(struct rotation *rotation, const json_t *ring, uint64_t overlap_ms)
{
    const uint64_t passed_ms = (uint64_t)field_number(ring, "authorities.signingForMs", 0);
    if (passed_ms >= overlap_ms)
        return;
    fprintf(rotation->cli->io.err, "Waiting %llu s for pods to reload their tokens.\n",
            (unsigned long long)(overlap_ms - passed_ms + 999) / 1000);
    client_sleep(rotation->client, (uint32_t)(overlap_ms - passed_ms));
}

/* `ret_is_safe` is true if no client is known to depend on the old keys. */
static int show_key_clients(struct rotation *rotation, bool *ret_is_safe)
{
    json_auto_t *list = NULL;
    table_auto_t table = TABLE_INIT;
    if (client_get(rotation->client, KEYS_PATH "/clients", &list, rotation->error) < 0)
        return -1;
    TABLE_COLUMNS(&table, "KIND", "NAMESPACE", "NAME", "REASON");
    JSON_ARRAY_FOREACH (item, field_at(list, "items")) {
        const char *namespace_name = field_text(item, "namespace");
        table_cell(&table, TONE_NONE, "%s", field_text(item, "kind"));
        table_cell(&table, TONE_NONE, "%s", namespace_name[0] != '\0' ? namespace_name : "-");
        table_cell(&table, TONE_BOLD, "%s", field_text(item, "name"));
        table_cell(&table, TONE_NONE, "%s", field_text(item, "reason"));
    }
    const bool is_empty = json_array_size(field_at(list, "items")) == 0;
    cli_print(rotation->cli, is_empty
                                 ? "No client is known to need the old CA or signing key."
                                 : "These clients may fail without the old CA and signing key:");
    if (!is_empty)
        table_print(&table, rotation->cli, true);
    if (!field_true(list, "complete"))
        cli_print(rotation->cli,
                  "The list is incomplete: a node did not respond, or has seen too many clients.");
    *ret_is_safe = is_empty && field_true(list, "complete");
    return 0;
}

/* Removes the data keys and cluster keys that the rotation had to keep for an offline node. Fails
 * with ERROR_CONFLICT if that node still needs them. */
static int remove_kept_keys(struct rotation *rotation, const json_t *ring)
{
    if (find_state(ring, "installed") != NULL)
        return error_set(rotation->error, ERROR_CONFLICT,
                         "a rotation was interrupted; run `shoal key rotate` again");
    if (remove_replaced_keys(rotation, 0) == 0)
        return 0;
    if (rotation->keeps_data_key)
        return -1; /* A revocation would not remove that key. */
    return error_prefix(rotation->error, "run this again later, or run `shoal key revoke ID`");
}

/* The old cluster key goes first, because its holder could obtain the new CA. */
static int remove_old_keys(struct rotation *rotation, const json_t *ring, bool has_old_authority)
{
    rotation->until_ms = client_now_ms(rotation->client) + rotation->timeout_ms;
    const int result = remove_kept_keys(rotation, ring);
    const struct error kept = *rotation->error;
    if ((result < 0 && kept.code != ERROR_CONFLICT) ||
        (has_old_authority && retry_step(rotation, "retire", 0, false, NULL) < 0))
        return -1;
    if (wait_settled(rotation) < 0)
        return error_prefix(rotation->error, "the old keys are retired, but not confirmed");
    if (has_old_authority)
        cli_print(rotation->cli, "No live node accepts the old CA or its tokens any longer.");
    *rotation->error = kept;
    return result;
}

static int retire(struct rotation *rotation, const struct cli_arguments *arguments)
{
    const char *overlap = cli_value(arguments, "overlap");
    const bool is_dry_run = cli_flag(arguments, "dry-run", false);
    json_auto_t *ring = NULL;
    uint64_t overlap_ms = 0;
    bool is_safe = false;
    if (duration_parse(overlap != NULL ? overlap : OVERLAP_TEXT, &overlap_ms, rotation->error) < 0)
        return error_prefix(rotation->error, "--overlap");
    if (overlap_ms > OVERLAP_MS_MAX)
        return error_set(rotation->error, ERROR_INVALID, "--overlap must be at most 24h");
    if (client_get(rotation->client, KEYS_PATH, &ring, rotation->error) < 0)
        return -1;
    if (field_number(ring, "authorities.count", 0) < 2) {
        cli_print(rotation->cli, "The cluster has no old CA or signing key.");
        const bool has_old_key =
            json_array_size(field_at(ring, "keys")) > 1 || field_true(ring, "hasOldDataKey");
        return has_old_key && !is_dry_run ? remove_old_keys(rotation, ring, false) : 0;
    }
    await_overlap(rotation, ring, is_dry_run ? 0 : overlap_ms);
    if (show_key_clients(rotation, &is_safe) < 0)
        return -1;
    if (is_dry_run)
        return 0;
    if (!is_safe && cli_confirm(rotation->cli, arguments, rotation->error) < 0)
        return -1;
    return remove_old_keys(rotation, ring, true);
}

static int run_retire(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct rotation rotation;
    if (begin(cli, arguments, &rotation, &error) < 0 || retire(&rotation, arguments) < 0)
        return fail(&rotation);
    return CLI_OK;
}

static const struct cli_option retire_options[] = {
    {.name = "overlap",
     .value = "DURATION",
     .help = "Least time since the rotation began (default: " OVERLAP_TEXT ")"},
    {.name = "dry-run", .help = "Only list the clients that may need the old keys"},
    OPTION_KEY_TIMEOUT,
    CLI_OPTION_YES,
    {.name = NULL},
};

const struct cli_command command_key_retire = {
    .name = "key retire",
    .synopsis = "",
    .summary = "Complete a rotation by removing the old CA and signing key",
    .description =
        "Waits until pods have had the time to reload their tokens, and lists the clients that "
        "may\n"
        "still need the old keys. If there are any, asks for confirmation. Afterward, the tokens\n"
        "and kubeconfig files from before `shoal key rotate` no longer work.",
    .examples = "shoal key retire --dry-run\n"
                "shoal key retire --overlap 0s --yes   # the old keys have leaked",
    .options = retire_options,
    .remote = true,
    .run = run_retire,
};

/* ---- Revoke */

static int revoke_key(struct rotation *rotation, int64_t id)
{
    json_auto_t *ring = NULL;
    const char *state = NULL;
    if (client_get(rotation->client, KEYS_PATH, &ring, rotation->error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (key, field_at(ring, "keys")) {
        if (field_number(key, "id", 0) == id)
            state = field_text(key, "state");
    }
    bool found = state != NULL, seals = found && string_equal(state, "sealing");
    if (!found)
        return error_set(rotation->error, ERROR_NOT_FOUND,
                         "key %lld not found; see `shoal key list`", (long long)id);
    if (seals)
        return rotate(rotation, id);
    if (retry_step(rotation, "remove", id, true, NULL) < 0)
        return -1;
    print(rotation->cli, "key ", id, " is removed");
    return wait_settled(rotation);
}

static int run_revoke(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct rotation rotation;
    char *end = NULL;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one key ID; see `shoal key list`");
    long long id = strtoll(cli_operand(arguments, 0), &end, 10);
    if (*end != '\0' || id < 1 || id > UINT8_MAX)
        return cli_usage_error(cli, arguments, "'%s' is not a key ID (1 to 255)",
                               cli_operand(arguments, 0));
    if (begin(cli, arguments, &rotation, &error) < 0 || revoke_key(&rotation, id) < 0)
        return fail(&rotation);
    output_progress_end(cli);
    cli_print(cli,
              "all live nodes have confirmed; offline nodes with no other key need a new token");
    return CLI_OK;
}

const struct cli_command command_key_revoke = {
    .name = "key revoke",
    .synopsis = "ID",
    .summary = "Remove a compromised key immediately",
    .description = "If the key is the sealing key, rotates it first. Offline nodes that have no "
                   "other key are\n"
                   "locked out and need a new token.",
    .examples = "shoal key revoke 17",
    .options = rotate_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_revoke,
};

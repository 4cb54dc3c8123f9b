/* shoal volume move: the agents copy and bind (src/api/volumes_move.c); here the pods are stopped
 * first, and what breaks off is taken back. */
#include <stdlib.h>
#include <string.h>

#include "access.h"
#include "output.h"
#include "resource.h"
#include "spec/amount.h"
#include "spec/field.h"
#include "spec/when.h"
#include "volume.h"

#define POLL_MS      250
#define TIMEOUT_TEXT "5m"
/* An agent says twice a second how far it is. */
#define LINE_BYTES_MAX 4096

struct moving {
    struct cli *cli;
    struct client *client;
    const char *namespace_name, *name, *machine;
    uint64_t until_ms; /* for the pods to end */
};

/* ---- where the data is to be */

static int mark(const struct moving *moving, const char *machine, struct error *error)
{
    struct buf path = BUF_INIT;
    json_t *answer = NULL;
    buf_append_text(&path, "/shoal/v1/volumes/move?namespace=");
    resource_escape(&path, moving->namespace_name);
    buf_append_text(&path, "&claim=");
    resource_escape(&path, moving->name);
    buf_append_text(&path, "&machine=");
    resource_escape(&path, machine);
    int result = access_ask(moving->client, "POST", buf_text(&path), NULL, &answer, error);
    json_decref(answer);
    buf_fini(&path);
    return result;
}

/* ---- its pods */

static int list_users(const struct moving *moving, const json_t *claim, json_t **ret_users,
                      struct error *error)
{
    json_t *pods = NULL;
    if (resource_list(moving->client, &spec_kind_pod, moving->namespace_name, &pods, error) < 0)
        return -1;
    *ret_users = json_array();
    for (size_t i = 0; i < json_array_size(pods); i++) {
        json_t *pod = json_array_get(pods, i);
        if (volume_is_used(claim, pod) && field_text(pod, "spec.nodeName")[0] != '\0')
            (void)json_array_append(*ret_users, pod);
    }
    json_decref(pods);
    return 0;
}

/* `ret_refusal`: a budget puts it off, and this says which. A pod that is gone is fine. */
static int evict(const struct moving *moving, const json_t *pod, struct error *ret_refusal,
                 struct error *error)
{
    struct buf path = BUF_INIT;
    json_t *answer = NULL;
    const char *name = field_text(pod, "metadata.name");
    resource_path(&spec_kind_pod, moving->namespace_name, name, &path);
    buf_append_text(&path, "/eviction");
    int result = access_ask(moving->client, "POST", buf_text(&path),
                            json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "policy/v1", "kind",
                                      "Eviction", "metadata", "name", name),
                            &answer, error);
    json_decref(answer);
    buf_fini(&path);
    if (result == 0 || (error->code != ERROR_NOT_FOUND && error->code != ERROR_LIMIT))
        return result;
    if (error->code == ERROR_LIMIT)
        *ret_refusal = *error;
    *error = ERROR_INIT;
    return 0;
}

/* A pod that nobody starts again would be gone for good. */
static int check_users(const struct moving *moving, const json_t *claim, struct error *error)
{
    json_t *users = NULL;
    int result = list_users(moving, claim, &users, error);
    for (size_t i = 0; i < json_array_size(users) && result == 0; i++)
        if (json_array_size(field_at(json_array_get(users, i), "metadata.ownerReferences")) == 0)
            result = error_set(error, ERROR_INVALID,
                               "pod/%s uses it and was applied by itself: delete it first, and "
                               "apply it again afterwards",
                               field_text(json_array_get(users, i), "metadata.name"));
    json_decref(users);
    return result;
}

static int stop_users(const struct moving *moving, const json_t *claim, struct error *error)
{
    json_t *told = json_object();
    struct error refusal = ERROR_INIT;
    size_t left = 1;
    int result = 0;
    while (result == 0 && left > 0) {
        json_t *users = NULL;
        result = list_users(moving, claim, &users, error);
        left = json_array_size(users);
        for (size_t i = 0; i < left && result == 0; i++) {
            const json_t *pod = json_array_get(users, i);
            const char *uid = field_text(pod, "metadata.uid");
            if (field_at(pod, "metadata.deletionTimestamp") == NULL)
                result = evict(moving, pod, &refusal, error);
            if (json_object_get(told, uid) == NULL)
                (void)fprintf(moving->cli->io.out, "stopping pod/%s\n",
                              field_text(pod, "metadata.name"));
            (void)json_object_set_new(told, uid, json_null());
        }
        json_decref(users);
        (void)fflush(moving->cli->io.out);
        if (result == 0 && client_is_interrupted(moving->client))
            result = error_set(error, ERROR_DENIED, "interrupted");
        else if (result == 0 && left > 0 && client_now_ms(moving->client) >= moving->until_ms)
            result = error_set(error, ERROR_TIMEOUT, "%zu pod%s still use%s it%s%s", left,
                               left > 1 ? "s" : "", left > 1 ? "" : "s",
                               refusal.code != ERROR_NONE ? ": " : "", refusal.message);
        else if (result == 0 && left > 0)
            client_sleep(moving->client, POLL_MS);
    }
    json_decref(told);
    return result;
}

/* ---- its data */

struct copying {
    struct cli *cli;
    struct buf line;
    bool done;
    struct error error;
};

static void take_line(struct copying *copying)
{
    char text[SPEC_AMOUNT_TEXT_BYTES_MAX];
    json_t *json = json_loadb(buf_text(&copying->line), copying->line.size_bytes, 0, NULL);
    int64_t copied_bytes = field_number(json, "copiedBytes", -1);
    if (copied_bytes >= 0)
        output_progress(copying->cli, "%s copied", spec_amount_bytes((uint64_t)copied_bytes, text));
    else if (field_text(json, "error")[0] != '\0')
        (void)error_set(&copying->error, ERROR_UNAVAILABLE, "%s", field_text(json, "error"));
    else
        copying->done = field_text(json, "machine")[0] != '\0';
    json_decref(json);
    buf_clear(&copying->line);
}

static bool on_body(void *context, struct bytes data)
{
    struct copying *copying = context;
    for (size_t i = 0; i < data.size_bytes; i++) {
        if (data.data[i] == '\n')
            take_line(copying);
        else
            buf_append_byte(&copying->line, data.data[i]);
    }
    return true;
}

static int copy(const struct moving *moving, struct error *error)
{
    struct copying copying = {.cli = moving->cli, .error = ERROR_INIT};
    struct client_response response;
    struct buf path = BUF_INIT;
    buf_init(&copying.line, LINE_BYTES_MAX);
    buf_append_text(&path, "/shoal/v1/volumes/copy?namespace=");
    resource_escape(&path, moving->namespace_name);
    buf_append_text(&path, "&claim=");
    resource_escape(&path, moving->name);
    const struct client_request request = {
        .method = "POST", .path = buf_text(&path), .on_body = on_body, .context = &copying};
    int result = client_request(moving->client, &request, &response, error);
    output_progress_end(moving->cli);
    if (result == 0) {
        result = client_response_check(&response, error);
        client_response_fini(&response);
    }
    if (result == 0 && copying.line.size_bytes > 0)
        take_line(&copying);
    if (result == 0 && !copying.done) {
        *error = copying.error;
        result = error->code != ERROR_NONE
                     ? -1
                     : error_set(error, ERROR_UNAVAILABLE, "the agent broke off");
    }
    buf_fini(&copying.line);
    buf_fini(&path);
    return result;
}

/* ---- the command */

/* Its pods go on with the data where it was. */
static int take_back(const struct moving *moving, const char *from, struct error *error)
{
    struct error second = ERROR_INIT;
    if (mark(moving, from, &second) == 0)
        return error_prefix(error, "the data stays on %s", from);
    return error_prefix(error,
                        "no pod with the claim starts until `shoal volume move %s %s` goes on with "
                        "this or `shoal volume move %s %s` ends it",
                        moving->name, moving->machine, moving->name, from);
}

static int move(const struct moving *moving, struct error *error)
{
    json_t *claim = NULL;
    if (resource_get(moving->client, &spec_kind_persistentvolumeclaim, moving->namespace_name,
                     moving->name, &claim, error) < 0)
        return -1;
    const char *from = field_text(claim, "status.shoal.node");
    bool goes = strcmp(from, moving->machine) != 0;
    int result = goes ? check_users(moving, claim, error) : 0;
    if (result == 0)
        result = mark(moving, moving->machine, error);
    if (result == 0 && goes && (stop_users(moving, claim, error) < 0 || copy(moving, error) < 0))
        result = take_back(moving, from, error);
    if (result == 0)
        (void)fprintf(moving->cli->io.out, "persistentvolumeclaim/%s %s %s\n", moving->name,
                      goes ? "moved to" : "is on", moving->machine);
    json_decref(claim);
    return result;
}

static const struct cli_option options[] = {
    {.name = "namespace", .letter = 'n', .value = "NAME", .help = "of the claim [default]"},
    {.name = "timeout",
     .value = "DURATION",
     .help = "how long its pods have to end [" TIMEOUT_TEXT "]"},
    {.name = NULL},
};

static int run_move(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct moving moving = {.cli = cli, .namespace_name = resource_namespace(arguments)};
    const char *timeout = cli_value(arguments, "timeout");
    uint64_t timeout_ms = 0;
    if (cli_operands_count(arguments) != 2)
        return cli_misused(cli, arguments, "name a claim and a machine");
    if (when_parse_duration(timeout != NULL ? timeout : TIMEOUT_TEXT, &timeout_ms, &error) < 0)
        return cli_misused(cli, arguments, "--timeout: %s", error.message);
    moving.name = cli_operand(arguments, 0);
    moving.machine = cli_operand(arguments, 1);
    if (strncmp(moving.name, "pvc/", 4) == 0)
        moving.name += 4;
    if (cli_connect(cli, arguments, &moving.client, &error) < 0)
        return cli_fail(cli, &error);
    client_take_signals(moving.client);
    moving.until_ms = client_now_ms(moving.client) + timeout_ms;
    return move(&moving, &error) < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_volume_move = {
    .name = "volume move",
    .synopsis = "CLAIM MACHINE",
    .summary = "move the data of a claim to another machine",
    .description =
        "Stops the pods that use the claim, copies its data and binds the claim there; then the\n"
        "pods start on that machine. If anything fails or is interrupted, the data stays where\n"
        "it was, and so do the pods. The old copy is kept for a day.",
    .examples = "shoal volume move data m3\n"
                "shoal volume move data-db-0 m3 -n shop",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_move,
};

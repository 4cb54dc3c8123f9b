/* shoal backup configure, disable, status, run, verify and list. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"
#include "src/cli/volumes/volume.h"
#include "src/features/backups/cli/offsite.h"
#include "src/features/backups/model/backup.h"

#define POLL_MS 500

static int call(struct cli *cli, const struct cli_arguments *arguments, const char *method,
                const char *path, json_t **ret_response, struct error *error)
{
    struct client *client = NULL;
    return cli_connect(cli, arguments, &client, error) < 0
               ? -1
               : client_call_json(client, method, path, NULL, ret_response, error);
}

/* Prints, for example, "the last 14, 14 daily, 8 weekly, 13 monthly". */
static void print_retention(struct cli *cli, const json_t *status)
{
    const json_t *periods = field_at(status, "periods");
    fprintf(cli->io.out, "Keeping:   the last %lld", (long long)field_number(status, "keep", 0));
    for (size_t i = 0; i < MODEL_BACKUP_PERIODS_COUNT; i++) {
        const long long count = field_number(periods, model_backup_period_names[i], 0);
        if (count > 0)
            fprintf(cli->io.out, ", %lld %s", count, model_backup_period_names[i]);
    }
    fputs(periods != NULL ? "\n" : ", and no daily, weekly or monthly ones\n", cli->io.out);
}

/* ---- configure and disable */

static const struct cli_option configure_options[] = {
    OFFSITE_OPTIONS_ACCESS,
    {.name = "schedule",
     .value = "CRON",
     .help = "When to back up, in UTC (default: " MODEL_BACKUP_SCHEDULE_DEFAULT ")"},
    {.name = "keep", .value = "N", .help = "Keep the last N backups (default: 14)"},
    {.name = "keep-daily", .value = "N", .help = "Also keep one for each of N days (default: 14)"},
    {.name = "keep-weekly", .value = "N", .help = "Also keep one for each of N weeks (default: 8)"},
    {.name = "keep-monthly",
     .value = "N",
     .help = "Also keep one for each of N months (default: 13)"},
    {.name = "force", .help = "Accept a directory on this node's own disk"},
    {.name = NULL},
};

static int read_retention(const struct cli_arguments *arguments, json_t *settings,
                          struct error *error)
{
    json_auto_t *periods = json_object();
    long last_count = 0;
    if (arguments_number(arguments, "keep", 1, MODEL_BACKUP_KEEP_MAX, &last_count, error) < 0)
        return -1;
    for (size_t i = 0; i < MODEL_BACKUP_PERIODS_COUNT; i++) {
        char option[16];
        long count = -1;
        TEXT_FORMAT(option, "keep-%s", model_backup_period_names[i]);
        if (arguments_number(arguments, option, 0, MODEL_BACKUP_KEEP_MAX, &count, error) < 0)
            return -1;
        if (count >= 0)
            json_object_set_new(periods, model_backup_period_names[i], json_integer(count));
    }
    if (last_count > 0)
        json_object_set_new(settings, "keep", json_integer(last_count));
    if (json_object_size(periods) > 0)
        json_object_set(settings, "periods", periods);
    return 0;
}

/* An agent of 0.4.0 ignores the periods in a request. */
static int check_periods(const json_t *settings, const json_t *status, struct error *error)
{
    for (size_t i = 0; i < MODEL_BACKUP_PERIODS_COUNT; i++)
        if (field_number(field_at(settings, "periods"), model_backup_period_names[i], 0) > 0 &&
            field_at(status, "periods") == NULL)
            return error_set(error, ERROR_UNSUPPORTED,
                             "the other settings are stored, but --keep-%s needs a newer agent on "
                             "every node; finish the upgrade first",
                             model_backup_period_names[i]);
    return 0;
}

static int configure(struct offsite *offsite, json_t *settings, json_t **ret_lines,
                     struct error *error)
{
    const struct cli_arguments *arguments = offsite->arguments;
    const char *url = cli_operands_count(arguments) > 0 ? cli_operand(arguments, 0) : NULL;
    const char *schedule = cli_value(arguments, "schedule");
    if (read_retention(arguments, settings, error) < 0 ||
        offsite_read_settings(offsite, url, settings, error) < 0 ||
        cli_connect(offsite->cli, arguments, &offsite->client, error) < 0)
        return -1;
    if (schedule != NULL && json_object_set_new(settings, "schedule", json_string(schedule)) < 0)
        return error_set(error, ERROR_INVALID, "--schedule must be a cron schedule");
    return offsite_operate(offsite, "configure", NULL,
                           json_pack("{s:O, s:b}", "settings", settings, "force",
                                     (int)cli_flag(arguments, "force", false)),
                           ret_lines, error);
}

static int run_configure(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct offsite offsite = {.cli = cli, .arguments = arguments};
    if (cli_operands_count(arguments) > 1)
        return cli_usage_error(cli, arguments, "specify one storage");
    json_auto_t *settings = json_object();
    json_auto_t *lines = NULL;
    json_auto_t *status = NULL;
    if (configure(&offsite, settings, &lines, &error) < 0 ||
        client_call_json(offsite.client, "GET", OFFSITE_PATH, NULL, &status, &error) < 0 ||
        check_periods(settings, status, &error) < 0)
        return cli_fail(cli, &error);
    cli_print(cli, "the storage works, and backups are configured; see `shoal backup status`");
    if (field_true(json_array_get(lines, 0), "refusesDeletion"))
        cli_print(cli, "the storage refuses deletions, so expired backups will stay in it");
    if (field_text(settings, "sessionToken")[0] != '\0')
        cli_print(cli, "backups will fail when AWS_SESSION_TOKEN expires; prefer a permanent key");
    if (cli_value(arguments, "password-file") != NULL)
        cli_print(cli, "keep the password outside the cluster: no backup can be read without it");
    print_retention(cli, status);
    return CLI_OK;
}

const struct cli_command command_backup_configure = {
    .name = "backup configure",
    .synopsis = "[s3:https://HOST/BUCKET[/PREFIX] | DIRECTORY]",
    .summary = "Set up scheduled off-site backups",
    .description =
        "Tests the storage and the password, and then changes the settings of all nodes. Omitted\n"
        "settings keep their values. With an S3 URL, it reads AWS_ACCESS_KEY_ID,\n"
        "AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN and AWS_DEFAULT_REGION from the environment. A\n"
        "directory must be mounted on every node. The first backup starts at once.\n"
        "\n"
        "Scheduled and requested backups are counted separately, and only periods that have a\n"
        "backup count. If the first configuration has --keep and none of the other --keep "
        "options,\n"
        "those are 0.",
    .examples =
        "shoal backup configure s3:https://s3.example.com/backups --password-file password\n"
        "shoal backup configure /mnt/backups --password-file password\n"
        "shoal backup configure --schedule '0 * * * *' --keep 48\n"
        "shoal backup configure --keep-monthly 25",
    .options = configure_options,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .run = run_configure,
};

static const struct cli_option no_options[] = {{.name = NULL}};

static int run_disable(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    if (call(cli, arguments, "DELETE", OFFSITE_PATH, NULL, &error) < 0)
        return cli_fail(cli, &error);
    cli_print(cli, "off-site backups are disabled; the existing ones remain in the storage");
    return CLI_OK;
}

const struct cli_command command_backup_disable = {
    .name = "backup disable",
    .synopsis = "",
    .summary = "Stop off-site backups",
    .description = "Removes the settings from the cluster. It deletes no backup.",
    .options = no_options,
    .remote = true,
    .run = run_disable,
};

/* ---- status, run and verify */

/* Returns "" if the item has no problem. */
static const char *problem_of(const json_t *item)
{
    static const char *const fields[] = {"error", "damage", "warning"};
    if (!field_true(item, "nodeIsUp"))
        return "its node is down";
    for (size_t i = 0; i < ARRAY_LENGTH(fields); i++)
        if (field_text(item, fields[i])[0] != '\0')
            return field_text(item, fields[i]);
    return "";
}

/* Returns the number of items with a problem. */
static size_t print_items(struct cli *cli, const json_t *status)
{
    table_auto_t table = TABLE_INIT;
    size_t problems_count = 0;
    long long undeleted_count = 0;
    TABLE_COLUMNS(&table, "NAMESPACE", "CONTENTS", "NODE", "BACKED UP", "CHECKED", "VERIFIED",
                  "PROBLEM");
    JSON_ARRAY_FOREACH (item, field_at(status, "items")) {
        struct model_key key;
        bool is_volume = model_key_parse(field_text(item, "claim"), &key);
        table_cell(&table, TONE_NONE, "%s", is_volume ? key.namespace_name : "-");
        table_cell(&table, TONE_BOLD, "%s%s", is_volume ? "pvc/" : "objects and images",
                   is_volume ? key.name : "");
        table_cell(&table, TONE_NONE, "%s", field_text(item, "node"));
        volume_put_age(&table, field_text(item, "lastBackupTime"), cli->io.now_wall_ms());
        volume_put_age(&table, field_text(item, "lastCheckedTime"), cli->io.now_wall_ms());
        volume_put_age(&table, field_text(item, "lastVerifiedTime"), cli->io.now_wall_ms());
        table_cell(&table, TONE_BAD, "%s", problem_of(item));
        problems_count += problem_of(item)[0] != '\0';
        undeleted_count += field_number(item, "undeleted", 0);
    }
    table_print(&table, cli, true);
    if (undeleted_count > 0)
        fprintf(cli->io.out,
                "the storage refuses deletions; expired backups that stay in it: %lld\n",
                undeleted_count);
    JSON_ARRAY_FOREACH (claim, field_at(status, "omitted")) {
        struct model_key key;
        if (model_key_parse(json_text(claim), &key))
            fprintf(cli->io.out,
                    "the data of pvc/%s in %s is not backed up: it belongs to a CSI driver\n",
                    key.name, key.namespace_name);
    }
    return problems_count;
}

static const struct cli_option status_options[] = {
    {.name = "output", .letter = 'o', .value = "json|yaml", .help = "Output format"},
    {.name = NULL},
};

static void print_status(struct cli *cli, const json_t *status)
{
    buf_auto_t url = BUF_INIT, schedule = BUF_INIT;
    output_plain(&url, field_text(status, "url"));
    output_plain(&schedule, field_text(status, "schedule"));
    fprintf(cli->io.out, "Storage:   %s\nSchedule:  %s (UTC)\n", buf_text(&url),
            buf_text(&schedule));
    print_retention(cli, status);
    fputc('\n', cli->io.out);
    (void)print_items(cli, status);
}

static int run_status(struct cli *cli, const struct cli_arguments *arguments)
{
    return output_response(cli, arguments, OFFSITE_PATH, print_status);
}

const struct cli_command command_backup_status = {
    .name = "backup status",
    .synopsis = "",
    .summary = "Show the settings and the age of off-site backups",
    .description =
        "Shows when the objects and each volume were last backed up, when a sample was last read\n"
        "back (CHECKED), and when all data had last been read (VERIFIED). It does not contact the\n"
        "storage.",
    .options = status_options,
    .remote = true,
    .run = run_status,
};

static size_t count_pending(const json_t *items, const char *task)
{
    size_t count = 0;
    JSON_ARRAY_FOREACH (item, items)
        count += field_true(item, "nodeIsUp") && field_true(field_at(item, "pending"), task);
    return count;
}

/* Requests the task from all nodes, and waits for those that are up. */
static int request_and_wait(struct cli *cli, const struct cli_arguments *arguments,
                            const char *path)
{
    struct error error = ERROR_INIT;
    json_t *status = NULL;
    size_t count = 0;
    int result = call(cli, arguments, "POST", path, NULL, &error);
    while (result == 0 &&
           (result = call(cli, arguments, "GET", OFFSITE_PATH, &status, &error)) == 0 &&
           (count = count_pending(field_at(status, "items"), strrchr(path, '/') + 1)) > 0) {
        output_progress(cli, "waiting for %zu of %zu", count,
                        json_array_size(field_at(status, "items")));
        json_decref(status);
        status = NULL;
        client_sleep(cli->client, POLL_MS);
    }
    output_progress_end(cli);
    if (result == 0 && (count = print_items(cli, status)) > 0)
        result = error_set(&error, ERROR_IO, "%zu of %zu backups have a problem", count,
                           json_array_size(field_at(status, "items")));
    json_decref(status);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static int run_run(struct cli *cli, const struct cli_arguments *arguments)
{
    return request_and_wait(cli, arguments, OFFSITE_PATH "/run");
}

const struct cli_command command_backup_run = {
    .name = "backup run",
    .synopsis = "",
    .summary = "Back up all objects, images and volumes off-site now",
    .description =
        "Waits for all nodes, and fails if any backup has a problem. The backups continue\n"
        "if you interrupt the command. They never take the place of scheduled ones.",
    .options = no_options,
    .remote = true,
    .run = run_run,
};

static int run_verify(struct cli *cli, const struct cli_arguments *arguments)
{
    return request_and_wait(cli, arguments, OFFSITE_PATH "/verify");
}

const struct cli_command command_backup_verify = {
    .name = "backup verify",
    .synopsis = "",
    .summary = "Download and check the off-site backups",
    .description =
        "Each node reads all data of the backups that it is responsible for. Nodes also read a\n"
        "sample by themselves every day, and thus all data within a week.",
    .options = no_options,
    .remote = true,
    .run = run_verify,
};

/* ---- list */

static const struct cli_option list_options[] = {
    CLI_OPTION_NAMESPACE,
    OFFSITE_OPTION_STORAGE,
    OFFSITE_OPTIONS_ACCESS,
    {.name = "output", .letter = 'o', .value = "json|yaml", .help = "Output format"},
    {.name = NULL},
};

static void print_backups(struct cli *cli, const json_t *backups)
{
    table_auto_t table = TABLE_INIT;
    char text[MODEL_AMOUNT_TEXT_BYTES_MAX];
    TABLE_COLUMNS(&table, "ID", "TIME", "CLUSTER", "NODE", "SIZE", "ADDED", "SCHEDULED");
    JSON_ARRAY_FOREACH (backup, backups) {
        table_cell(&table, TONE_BOLD, "%.8s", field_text(backup, "id"));
        table_cell(&table, TONE_NONE, "%s", field_text(backup, "time"));
        table_cell(&table, TONE_NONE, "%s", field_text(backup, "cluster"));
        table_cell(&table, TONE_NONE, "%s", field_text(backup, "node"));
        table_cell(&table, TONE_NONE, "%s",
                   model_amount_bytes((uint64_t)field_number(backup, "sizeBytes", 0), text));
        table_cell(&table, TONE_NONE, "%s",
                   model_amount_bytes((uint64_t)field_number(backup, "addedBytes", 0), text));
        const json_t *scheduled = field_at(backup, "scheduled");
        table_cell(&table, TONE_NONE, "%s",
                   scheduled == NULL         ? "-"
                   : json_is_true(scheduled) ? "yes"
                                             : "no");
    }
    table_print_or(&table, cli, cli->io.err, "No backups found.");
}

static int run_list(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct offsite offsite;
    const char *format = cli_value(arguments, "output");
    bool of_volume = cli_operands_count(arguments) > 0;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *backups = NULL;
    if (cli_operands_count(arguments) > 1 ||
        (!of_volume && cli_value(arguments, "namespace") != NULL))
        return cli_usage_error(cli, arguments, "specify one PVC");
    int result = offsite_open(cli, arguments, &offsite, &error);
    if (result == 0 && of_volume)
        result = offsite_claim_key(arguments, cli_operand(arguments, 0), key, &error);
    if (result == 0)
        result =
            offsite_operate(&offsite, "list", NULL,
                            json_pack("{s:s*}", "claim", of_volume ? key : NULL), &backups, &error);
    if (result == 0 && format != NULL)
        result = output_document(cli, backups, string_equal(format, "yaml"), &error);
    else if (result == 0)
        print_backups(cli, backups);
    offsite_close(&offsite);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_backup_list = {
    .name = "backup list",
    .synopsis = "[pvc/NAME]",
    .summary = "List the off-site backups of the cluster or of a volume",
    .description = "Lists the backups of every cluster that has used the storage. Pass an ID to "
                   "`shoal restore\n"
                   "--backup`, or the ID of a volume's backup to `shoal restore --snapshot`. The "
                   "PVC need not\n"
                   "exist.",
    .examples = "shoal backup list\n"
                "shoal backup list pvc/data -n shop",
    .options = list_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_list,
};

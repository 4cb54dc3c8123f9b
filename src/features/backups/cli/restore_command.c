/* shoal restore: restores selected objects from a backup into the running cluster. */
#include "base/array.h"
#include "base/text.h"
#include "src/features/backups/cli/offsite.h"

static const struct cli_option options[] = {
    {.name = "backup",
     .value = "ID",
     .help = "Use this off-site backup, or `latest`, instead of FILE"},
    OFFSITE_OPTION_STORAGE,
    OFFSITE_OPTIONS_ACCESS,
    {.name = "snapshot",
     .value = "ID",
     .help = "Use this backup of the volume for the one named PVC"},
    {.name = "as", .value = "NAME", .help = "Restore the one named PVC under a new name"},
    {.name = "node",
     .value = "NAME",
     .help = "Restore volumes on this node, whatever their pods need"},
    {.name = "list", .help = "List the objects in the backup without changing anything"},
    {.name = "output", .letter = 'o', .value = "json|yaml", .help = "Output format for --list"},
    {.name = "namespace",
     .letter = 'n',
     .value = "NAME",
     .help = "Select objects in this namespace"},
    {.name = "all-namespaces", .letter = 'A', .help = "Select objects in every namespace"},
    {.name = "overwrite", .help = "Also replace selected objects that already exist"},
    {.name = "dry-run", .help = "Show what would happen to the selected objects"},
    {.name = "data-dir",
     .value = "DIR",
     .help = "Data directory with the keys for FILE's Secrets (default: /var/lib/shoal)"},
    {.name = NULL},
};

static int restore_selected(struct cli *cli, const struct cli_arguments *arguments,
                            const struct backup_objects *objects)
{
    int objects_code = backup_objects_restore(cli, arguments, objects);
    int admission_code = backup_objects_restore_admission(cli, arguments, objects);
    return backup_objects_conclude(cli, objects,
                                   objects_code != CLI_OK ? objects_code : admission_code);
}

static int use_objects(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct backup_objects objects;
    int code = CLI_OK;
    if (backup_objects_select(cli, arguments, NULL, &objects, &error) < 0)
        code = cli_fail(cli, &error);
    else if (cli_flag(arguments, "list", false))
        code = backup_objects_print(cli, arguments, &objects);
    else
        code = restore_selected(cli, arguments, &objects);
    backup_objects_fini(&objects);
    return code;
}

/* Returns what is wrong with the options for off-site backups, or NULL. */
static const char *check_offsite_options(const struct cli_arguments *arguments, bool selects)
{
    static const char *const names[] = {"storage", "password-file", "cacert", "snapshot",
                                        "as",      "node"};
    bool names_one_claim = cli_operands_count(arguments) == 1 &&
                           string_has_prefix(cli_operand(arguments, 0), "pvc/") &&
                           !cli_flag(arguments, "all-namespaces", false);
    if (cli_value(arguments, "backup") == NULL) {
        for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
            if (cli_value(arguments, names[i]) != NULL)
                return "the options for off-site backups require --backup ID or --backup latest";
        return cli_operands_count(arguments) == 0 ? "specify a backup file, or --backup latest"
                                                  : NULL;
    }
    if (!selects)
        return "select objects: KIND/NAME, KIND, -n NAMESPACE, or -A for the whole cluster";
    if (cli_value(arguments, "data-dir") != NULL)
        return "--data-dir applies only to a backup file";
    if (!names_one_claim &&
        (cli_value(arguments, "snapshot") != NULL || cli_value(arguments, "as") != NULL))
        return "--snapshot and --as require one pvc/NAME";
    return NULL;
}

static int run_restore(struct cli *cli, const struct cli_arguments *arguments)
{
    bool lists = cli_flag(arguments, "list", false);
    bool is_offsite = cli_value(arguments, "backup") != NULL;
    bool selects = lists || cli_operands_count(arguments) > (is_offsite ? 0 : 1) ||
                   cli_value(arguments, "namespace") != NULL ||
                   cli_flag(arguments, "all-namespaces", false);
    const char *mistake = check_offsite_options(arguments, selects);
    if (mistake != NULL)
        return cli_usage_error(cli, arguments, "%s", mistake);
    if (!lists && cli_value(arguments, "output") != NULL)
        return cli_usage_error(cli, arguments, "--output requires --list");
    if (!selects)
        return cli_usage_error(cli, arguments,
                               "select objects: KIND/NAME, KIND, -n NAMESPACE or -A; to replace "
                               "this node's state, use `shoal admin state restore`");
    return is_offsite ? offsite_restore(cli, arguments) : use_objects(cli, arguments);
}

const struct cli_command command_restore = {
    .name = "restore",
    .synopsis = "(FILE | --backup ID) [KIND [NAME...] | KIND/NAME...]",
    .summary = "Restore objects from a backup into the running cluster",
    .description =
        "Restores the given objects, kinds or namespace. Existing objects are kept unless you "
        "pass\n"
        "--overwrite. FILE comes from `shoal admin state save`. Jobs, and PVCs that would be "
        "empty, are\n"
        "restored only by name, since a file has no volume data. The exit status is 3 if "
        "anything\n"
        "was skipped, and 1 after an error.\n\n"
        "With --backup, reads an off-site backup, and also restores the volumes of the selected\n"
        "PVCs and the built images that the objects use. If it is interrupted, run it again. New\n"
        "nodes need --storage and --password-file. It never overwrites a volume; for that, use\n"
        "`shoal volume restore`. With -A alone, it also restores alert receivers, credentials, and "
        "the\n"
        "labels and taints of nodes.",
    .examples = "shoal restore saved --list\n"
                "shoal restore saved deployment/web secret/web-tls -n shop\n"
                "shoal restore saved -n shop --dry-run              # a whole namespace\n"
                "shoal restore saved configmap/settings --overwrite\n"
                "shoal restore --backup latest pvc/data --as data-old -n shop\n"
                "shoal restore --backup latest -A --storage /mnt/backups --password-file password",
    .options = options,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .run = run_restore,
};

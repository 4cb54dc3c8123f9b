/* shoal volume adopt, export and delete: manage orphaned volumes. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/volume.h"
#include "model/object/volume_copy.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/resource.h"
#include "src/cli/volumes/volume.h"

/* Namespace of the temporary PVC. It must be a restricted one, because anyone who can create pods
 * in it could read the volume. */
#define DISCARD_NAMESPACE "kube-system"

/* The node responds once the PVC's pods have stopped. */
#define ADOPTION_TIMEOUT_MS 600000

struct adoption {
    struct client *client;
    const char *namespace_name, *claim;
    bool replace, discard;
    json_t *orphan;                      /* Owned; an item from volume_orphans(). */
    char name[MODEL_NAME_CHARS_MAX + 1]; /* The volume's name after adoption. */
};

static int send_request(const struct adoption *adoption, const char *method, const char *claim,
                        json_t *body, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *response = NULL;
    resource_path(&model_kind_persistentvolumeclaim, adoption->namespace_name, claim, &path);
    return client_call_json(adoption->client, method, buf_text(&path), body, &response, error);
}

/* Finds the orphaned volume on `node`, or on any node if it is NULL. */
static int find_orphan(struct adoption *adoption, const char *volume, const char *node,
                       struct error *error)
{
    json_auto_t *nodes = NULL;
    size_t count = 0;
    if (client_get(adoption->client, "/shoal/v1/volumes", &nodes, error) < 0)
        return -1;
    json_auto_t *orphans = volume_orphans(nodes, NULL);
    JSON_ARRAY_FOREACH (orphan, orphans) {
        if (string_equal(field_text(orphan, "volume"), volume) &&
            (node == NULL || string_equal(field_text(orphan, "node"), node)) && count++ == 0)
            adoption->orphan = json_incref(orphan);
    }
    if (count > 1)
        return error_set(error, ERROR_INVALID, "several nodes have a volume %s; use --node",
                         volume);
    return count == 1 ? 0
                      : error_set(error, ERROR_NOT_FOUND,
                                  "%s has no orphaned or released volume %s; see `shoal volume "
                                  "list -A`",
                                  node != NULL ? node : "the cluster", volume);
}

/* Builds the PVC, with an annotation that keeps pods from binding it to an empty volume. */
static json_t *describe_claim(const struct adoption *adoption)
{
    char used[32];
    const char *size = adoption->discard ? "1" : field_text(adoption->orphan, "size");
    TEXT_FORMAT(used, "%lldMi",
                (long long)(field_number(adoption->orphan, "fileBytes", 0) >> 20) + 1);
    return json_pack("{s:s, s:s, s:{s:s, s:{s:s}}, s:{s:[s], s:s*, s:{s:{s:s}}}}", "apiVersion",
                     "v1", "kind", "PersistentVolumeClaim", "metadata", "name", adoption->claim,
                     "annotations", MODEL_ANNOTATION_ADOPTING, "true", "spec", "accessModes",
                     "ReadWriteOnce", "storageClassName",
                     adoption->discard ? MODEL_DISCARD_CLASS : NULL, "resources", "requests",
                     "storage", size[0] != '\0' ? size : used);
}

static int get_claim(const struct adoption *adoption, json_t **ret_claim, struct error *error)
{
    return resource_get(adoption->client, &model_kind_persistentvolumeclaim,
                        adoption->namespace_name, adoption->claim, ret_claim, error);
}

static int ensure_claim(const struct adoption *adoption, struct error *error)
{
    json_auto_t *claim = NULL;
    int result = get_claim(adoption, &claim, error);
    if (result == 0 || error->code != ERROR_NOT_FOUND)
        return result;
    *error = ERROR_INIT;
    return send_request(adoption, "POST", NULL, describe_claim(adoption), error);
}

/* Removes the adoption annotation. Failure is harmless, because a bound PVC ignores it. */
static void remove_annotation(const struct adoption *adoption)
{
    struct error ignored = ERROR_INIT;
    json_auto_t *claim = NULL;
    if (get_claim(adoption, &claim, &ignored) == 0 &&
        json_object_del(field_at(claim, "metadata.annotations"), MODEL_ANNOTATION_ADOPTING) == 0) {
        json_object_del(json_object_get(claim, "spec"), "volumeName");
        (void)send_request(adoption, "PUT", adoption->claim, json_incref(claim), &ignored);
    }
}

static int bind_claim(struct adoption *adoption, struct error *error)
{
    const char *const parameters[][2] = {{"node", field_text(adoption->orphan, "node")},
                                         {"volume", field_text(adoption->orphan, "volume")},
                                         {"namespace", adoption->namespace_name},
                                         {"claim", adoption->claim},
                                         {"replace", adoption->replace ? "true" : "false"},
                                         {"discard", adoption->discard ? "true" : "false"}};
    buf_auto_t path = BUF_INIT;
    json_auto_t *response = NULL;
    buf_append_text(&path, "/shoal/v1/volumes/adopt");
    for (size_t i = 0; i < ARRAY_LENGTH(parameters); i++) {
        buf_printf(&path, "%c%s=", i == 0 ? '?' : '&', parameters[i][0]);
        percent_escape(&path, parameters[i][1]);
    }
    int result = volume_await_adoption(adoption->client, buf_text(&path), ADOPTION_TIMEOUT_MS,
                                       &response, error);
    TEXT_COPY(adoption->name, field_text(response, "volume"));
    return result;
}

/* ---- Adopt */

#define NODE_OPTION                                                                                \
    {.name = "node", .value = "NAME", .help = "Node of the volume, if the name is ambiguous"}

static const struct cli_option adopt_options[] = {
    CLI_OPTION_NAMESPACE,
    NODE_OPTION,
    {.name = "replace", .help = "Keep the PVC's current data as an orphaned volume"},
    {.name = NULL},
};

static int run_adopt(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct adoption adoption = {.namespace_name = resource_namespace(arguments),
                                .replace = cli_flag(arguments, "replace", false)};
    if (cli_operands_count(arguments) != 2)
        return cli_usage_error(cli, arguments, "specify a volume and a PVC");
    adoption.claim = cli_operand(arguments, 1);
    if (string_has_prefix(adoption.claim, "pvc/"))
        adoption.claim += 4;
    bool adopted = cli_connect(cli, arguments, &adoption.client, &error) == 0 &&
                   find_orphan(&adoption, cli_operand(arguments, 0), cli_value(arguments, "node"),
                               &error) == 0 &&
                   ensure_claim(&adoption, &error) == 0 && bind_claim(&adoption, &error) == 0;
    if (adopted) {
        remove_annotation(&adoption);
        fprintf(cli->io.out, "persistentvolumeclaim/%s adopted the volume on %s\n", adoption.claim,
                field_text(adoption.orphan, "node"));
    }
    json_decref(adoption.orphan);
    return adopted ? CLI_OK : cli_fail(cli, &error);
}

const struct cli_command command_volume_adopt = {
    .name = "volume adopt",
    .synopsis = "VOLUME PVC",
    .summary = "Bind an orphaned volume to a PVC",
    .description =
        "The PVC is created if it does not exist. If it already has a volume, --replace is\n"
        "required: that volume becomes an orphaned volume, and the pods that use it restart.\n"
        "No data is deleted.",
    .examples = "shoal volume adopt pvc-0b7e6f0c-5a1d-4c39-9f0e-3f4d2a8b7c61 data\n"
                "shoal volume adopt pvc-0b7e6f0c-5a1d-4c39-9f0e-3f4d2a8b7c61 data --replace",
    .options = adopt_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_adopt,
};

/* ---- Export */

static bool write_data(void *file, struct bytes data)
{
    return fwrite(data.data, 1, data.size_bytes, file) == data.size_bytes;
}

static int export_orphan(const struct adoption *adoption, FILE *out, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    percent_append(&path, "/shoal/v1/volumes/archive?node=", field_text(adoption->orphan, "node"));
    percent_append(&path, "&volume=", field_text(adoption->orphan, "volume"));
    if (client_follow(adoption->client, buf_text(&path), write_data, out, error) < 0)
        return -1;
    return fflush(out) != 0 || ferror(out) != 0
               ? error_set_errno(error, errno, "cannot write the archive")
               : 0;
}

static const struct cli_option orphan_options[] = {NODE_OPTION, {.name = NULL}};

static int run_export(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct adoption adoption = {.orphan = NULL};
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one volume");
    if (cli->io.out_terminal)
        return cli_usage_error(cli, arguments, "redirect the archive to a file or to tar");
    bool exported = cli_connect(cli, arguments, &adoption.client, &error) == 0 &&
                    find_orphan(&adoption, cli_operand(arguments, 0), cli_value(arguments, "node"),
                                &error) == 0 &&
                    export_orphan(&adoption, cli->io.out, &error) == 0;
    json_decref(adoption.orphan);
    return exported ? CLI_OK : cli_fail(cli, &error);
}

const struct cli_command command_volume_export = {
    .name = "volume export",
    .synopsis = "VOLUME",
    .summary = "Write the files of an orphaned volume as a tar archive",
    .description =
        "Use it to read the writes that a failover has lost. The archive goes to standard output,\n"
        "and has the files in the directory \"data\". The volume is not changed.",
    .examples = "shoal volume export pvc-0b7e6f0c-5a1d-4c39-9f0e-3f4d2a8b7c61 | tar -x",
    .options = orphan_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_export,
};

/* ---- Delete (only deleting a PVC deletes data, so a temporary PVC adopts the volume first) */

static int discard(struct adoption *adoption, struct error *error)
{
    struct error ignored = ERROR_INIT;
    if (send_request(adoption, "POST", NULL, describe_claim(adoption), error) < 0)
        return -1;
    if (bind_claim(adoption, error) < 0) {
        (void)send_request(adoption, "DELETE", adoption->claim, NULL, &ignored);
        return -1;
    }
    if (volume_await_discardable(adoption->client, field_text(adoption->orphan, "node"),
                                 adoption->name, error) < 0 ||
        send_request(adoption, "DELETE", adoption->claim, NULL, error) < 0)
        return error_prefix(error,
                            "the volume now belongs to pvc/%s in " DISCARD_NAMESPACE
                            "; delete that to finish",
                            adoption->claim);
    return 0;
}

static int run_delete(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    char claim[48];
    struct adoption adoption = {
        .namespace_name = DISCARD_NAMESPACE, .claim = claim, .discard = true};
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one volume");
    const char *volume = cli_operand(arguments, 0);
    TEXT_FORMAT(claim, "deleted-volume-%llu", (unsigned long long)cli->io.now_wall_ms());
    bool deleted = cli_connect(cli, arguments, &adoption.client, &error) == 0 &&
                   find_orphan(&adoption, volume, cli_value(arguments, "node"), &error) == 0 &&
                   discard(&adoption, &error) == 0;
    if (deleted)
        fprintf(cli->io.out, "volume %s deleted; %s keeps it in the trash for a day, as %s\n",
                volume, field_text(adoption.orphan, "node"), adoption.name);
    json_decref(adoption.orphan);
    return deleted ? CLI_OK : cli_fail(cli, &error);
}

const struct cli_command command_volume_delete = {
    .name = "volume delete",
    .synopsis = "VOLUME",
    .summary = "Delete an orphaned or released volume",
    .description = "The node keeps the data in its trash for a day. To delete a volume that is\n"
                   "bound, delete its PVC.",
    .examples = "shoal volume delete pvc-0b7e6f0c-5a1d-4c39-9f0e-3f4d2a8b7c61 --node m2",
    .options = orphan_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_delete,
};

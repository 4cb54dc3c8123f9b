#include "src/cli/project/clusters/wrong_cluster_guard.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json/dump.h"
#include "base/json/list.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/cli/confirm.h"
#include "src/cli/download/records.h"
#include "src/cli/output/output.h"

/* A record is a JSON list of {"id", "name"}, with the latest cluster first. */
#define RECORD_TOPIC     "clusters"
#define RECORD_BYTES_MAX ((size_t)64 << 10)
#define CLUSTERS_MAX     16 /* The oldest is dropped, because CI may use a new one for each run. */

/* A project that is known only by its name, as in `shoal rollback NAME`, has no directory. */
static const char *directory_of(const struct project *project)
{
    const bool has_own = project->compose != NULL && project->compose->directory != NULL;
    return has_own ? project->compose->directory : ".";
}

static bool find_record(const struct project *project, struct buf *path)
{
    return local_records_directory_path(project->cli->io.environment, RECORD_TOPIC,
                                        directory_of(project), path);
}

/* Returns a new list, which is empty if there is no record, or NULL if that cannot be read. */
static json_t *read_record(const char *path)
{
    struct error error = ERROR_INIT;
    buf_auto_t text = BUF_INIT;
    if (file_read(AT_FDCWD, path, 0, RECORD_BYTES_MAX, &text, &error) < 0)
        return error.code == ERROR_NOT_FOUND ? json_array() : NULL;
    json_auto_t *clusters = json_loads(buf_text(&text), 0, NULL);
    return json_is_array(clusters) ? json_incref(clusters) : NULL;
}

/* A directory without a record may be inside a project that has one. That is the case for `-f -` or
 * `shoal run --image` in a subdirectory. Returns like read_record(). */
static json_t *read_enclosing_record(const struct project *project)
{
    struct project enclosing = {.cli = project->cli};
    const struct compose_options loading = {.environment = project->cli->io.environment,
                                            .awaits_stored = true};
    MEM_AUTO char *own = realpath(directory_of(project), NULL), *current = realpath(".", NULL);
    buf_auto_t path = BUF_INIT;
    if (own != NULL && current != NULL && string_equal(own, current))
        (void)compose_project_find(&loading, &enclosing.compose);
    const bool is_found = enclosing.compose != NULL && find_record(&enclosing, &path);
    compose_project_free(enclosing.compose);
    return is_found ? read_record(buf_text(&path)) : json_array();
}

static int add_to_record(struct cli *cli, const char *path, struct error *error)
{
    const char *id = cli_cluster_id(cli, error);
    if (id == NULL)
        return -1;
    json_auto_t *earlier = read_record(path);
    if (field_find(earlier, "id", id) != NULL)
        return 0;
    json_auto_t *clusters = json_pack("[{s:s, s:s}]", "id", id, "name", cli_cluster_name(cli));
    json_array_extend(clusters, earlier);
    json_array_remove(clusters, CLUSTERS_MAX);
    MEM_AUTO char *text = json_dump_text(clusters, JSON_COMPACT);
    if (text == NULL)
        return error_set(error, ERROR_INVALID, "its name is not valid UTF-8");
    return local_records_write(path, text) < 0
               ? error_set_errno(error, errno, "cannot write %s", path)
               : 0;
}

void clusters_remember(const struct project *project)
{
    struct error error = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    if (!project->is_dry_run && find_record(project, &path) &&
        add_to_record(project->cli, buf_text(&path), &error) < 0) {
        error_prefix(&error, "cannot remember the cluster of this directory");
        output_warning(project->cli, error.message);
    }
}

/* --yes is no answer here: a script that has it would follow the current context anywhere. */
static int confirm_other(const struct project *project, const json_t *clusters, struct error *error)
{
    struct cli *cli = project->cli;
    buf_auto_t text = BUF_INIT;
    cli_announce_cluster(cli);
    buf_append_text(&text, "this directory was deployed to ");
    if (field_find(clusters, "name", cli_cluster_name(cli)) != NULL) {
        buf_append_text(&text,
                        "an earlier cluster with this name, which has been created again since");
    } else {
        json_list_join(clusters, "name", " and ", &text);
        buf_append_text(&text, ", but not to this cluster");
    }
    output_warning(cli, buf_text(&text));
    if (project->is_dry_run)
        return 0;
    if (confirm_ask(cli, "Use it for this directory too?", cli_cluster_option(cli), error) < 0)
        return error_prefix(error, "nothing was changed");
    clusters_remember(project);
    return 0;
}

int clusters_check_quietly(struct project *project, const struct cli_arguments *arguments,
                           struct error *error)
{
    buf_auto_t path = BUF_INIT;
    if (cli_connect(project->cli, arguments, &project->client, error) < 0)
        return -1;
    if (cli_value(arguments, "context") != NULL || cli_value(arguments, "server") != NULL ||
        !find_record(project, &path))
        return 0;
    json_auto_t *own = read_record(buf_text(&path));
    json_auto_t *clusters = own != NULL && json_array_size(own) == 0
                                ? read_enclosing_record(project)
                                : json_incref(own);
    if (clusters == NULL)
        output_warning(project->cli,
                       cli_keep(project->cli,
                                "the clusters of this directory are unknown: cannot read %s",
                                buf_text(&path)));
    if (json_array_size(clusters) == 0)
        return 0;
    const char *id = cli_cluster_id(project->cli, error);
    if (id == NULL)
        return -1;
    return field_find(clusters, "id", id) != NULL ? 0 : confirm_other(project, clusters, error);
}

int clusters_check(struct project *project, const struct cli_arguments *arguments,
                   struct error *error)
{
    if (cli_connect(project->cli, arguments, &project->client, error) < 0)
        return -1;
    cli_announce_cluster(project->cli);
    return clusters_check_quietly(project, arguments, error);
}

const char *clusters_given_options(struct cli *cli, const struct cli_arguments *arguments)
{
    static const char *const names[] = {"kubeconfig", "context", "server"};
    const char *options = "";
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (cli_value(arguments, names[i]) != NULL)
            options =
                cli_keep(cli, "%s --%s %s", options, names[i], cli_value(arguments, names[i]));
    return options;
}

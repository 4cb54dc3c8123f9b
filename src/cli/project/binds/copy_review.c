/* A copy outside a PVC has no index, and the client cannot list the files of an upload. The pod
 * template therefore has a digest of the ignored files, which a rollback restores with them. */
#include "src/cli/project/binds/copy_review.h"

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/output/output.h"
#include "src/cli/project/binds/ignored.h"
#include "src/cli/project/binds/mounts.h"
#include "src/cli/project/revisions.h"
#include "src/cli/project/sharing/author.h"

static bool has_same_files(const json_t *workload, const json_t *other, const char *target)
{
    json_auto_t *copy = json_deep_copy(workload);
    return !mounts_take_files(copy, other, target);
}

/* Gets the user whose revision first had the live copy of `target`, or "". The name lives as long
 * as the command. */
static int find_copy_author(const struct project *project, const json_t *live, const char *target,
                            const char **ret_author, struct error *error)
{
    json_auto_t *revisions = NULL, *key = compose_snapshot_key(live);
    *ret_author = "";
    if (project_history_list(project, &revisions, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (revision, revisions) {
        json_auto_t *snapshot = project_history_snapshot(revision);
        const json_t *recorded = field_at(json_object_get(snapshot, json_text(key)), "object");
        if (mounts_at(recorded, target) != NULL && has_same_files(live, recorded, target)) {
            *ret_author = cli_keep(project->cli, "%s",
                                   project_annotation(revision, HISTORY_ANNOTATION_AUTHOR));
            break;
        }
    }
    return 0;
}

/* Returns true if the user must be asked. A clone has a directory of ignored files with only a
 * placeholder, which like a missing one changes nothing. */
static bool protect_files(const struct up *up, const struct up_service *service, const char *target,
                          const struct ignored_files *files, const char *author)
{
    struct cli *cli = up->project.cli;
    const json_t *entry = json_object_get(service->compose->local_mounts, target);
    const char *path = field_text(entry, "path");
    if (json_is_false(field_at(entry, "hasFiles")) && up_may_keep_files(service)) {
        (void)mounts_take_files(service->compose->workload, up_last_workload(up, service), target);
        output_warning(
            cli,
            cli_keep(cli, "%s has no files here, so service %s keeps those that %.200s has sent",
                     path, service->compose->name, author));
        return false;
    }
    output_warning(cli,
                   cli_keep(cli, "this %s files that Git ignores, and that %.200s has sent: %s",
                            files->count > 0 ? "replaces" : "deletes", author, path));
    if (files->has_others)
        fputs("To keep the deployed files, get them with `shoal cp` first.\n", cli->io.err);
    else if (up_may_keep_files(service))
        fputs("To keep the deployed files, move yours out of that directory.\n", cli->io.err);
    return true;
}

/* Returns a new string. Viewers can read it, and must not be able to guess a small secret. */
static json_t *public_digest(const struct up *up, const struct up_service *service,
                             const struct ignored_files *files)
{
    json_auto_t *value = json_pack("[I]", (json_int_t)files->digest);
    return compose_password_hash(up->project.compose->name, service->compose->name, value);
}

/* `last` has another copy at `target` than the manifest, or is NULL. */
static int review_change(struct up *up, const struct up_service *service, const char *target,
                         const json_t *last, struct error *error)
{
    struct project *project = &up->project;
    json_t *manifest = service->compose->workload;
    const json_t *entry = json_object_get(service->compose->local_mounts, target);
    const struct ignored_files files =
        ignored_survey(project->compose->directory, field_text(entry, "source"));
    json_auto_t *record = mounts_annotation(last, MOUNTS_ANNOTATION_IGNORED, target);
    json_auto_t *digest = files.count > 0 ? public_digest(up, service, &files) : NULL;
    const char *author = json_text(json_array_get(record, 1));
    /* Without other files, the change is one of the ignored ones, for example of their modes. */
    if (files.has_others && json_equal(digest, json_array_get(record, 0))) {
        mounts_annotate(manifest, MOUNTS_ANNOTATION_IGNORED, target, json_incref(record));
        return 0;
    }
    if (last != NULL && record == NULL && !files.has_others &&
        find_copy_author(project, last, target, &author, error) < 0)
        return -1;
    if ((files.count > 0 || author[0] != '\0') && author_identify(project, error) < 0)
        return -1;
    if (files.count > 0)
        mounts_annotate(manifest, MOUNTS_ANNOTATION_IGNORED, target,
                        json_pack("[O, s]", digest, project->author));
    return author[0] != '\0' && !string_equal(author, project->author) &&
           protect_files(up, service, target, &files, author);
}

int copy_review_ignored(struct up *up, const struct up_service *service, const char *target,
                        struct error *error)
{
    const json_t *last = up_last_workload(up, service);
    json_t *manifest = service->compose->workload;
    const json_t *entry = json_object_get(service->compose->local_mounts, target);
    if (!field_true(entry, "isBind") || field_true(entry, "isMissing") ||
        field_at(mounts_volume_at(manifest, target), "persistentVolumeClaim") != NULL)
        return 0;
    if (!mounts_correspond(last, manifest, target, field_text(entry, "path")))
        return review_change(up, service, target, NULL, error);
    if (!has_same_files(last, manifest, target))
        return review_change(up, service, target, last, error);
    /* Even a missing record stays as it is, because another one would replace the pods. */
    mounts_annotate(manifest, MOUNTS_ANNOTATION_IGNORED, target,
                    mounts_annotation(last, MOUNTS_ANNOTATION_IGNORED, target));
    return 0;
}

/* The digest goes into an annotation instead of the image's name: the cluster keeps only the latest
 * image of a name, so a pod that named an earlier one could not move to another node. Tags of a
 * registry are not compared, because each node may have pulled another version. */
#include "src/cli/project/images/rebuilt.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "model/pod/local_image.h"
#include "src/cli/images/images.h"
#include "src/cli/output/output.h"

#define ANNOTATION_IMAGE_DIGEST "compose.shoal.dev/image-digest"

void rebuilt_survey_fini(struct rebuilt_survey *survey)
{
    json_decref(survey->pods);
    json_decref(survey->namespace_digests);
    json_decref(survey->cluster_digests);
}

static int list_namespace(const struct project *project, json_t *digests, struct error *error)
{
    const struct images_scope scope = {project->cli, project->client, project->namespace_name};
    json_auto_t *list = NULL;
    if (images_list_scope(&scope, &list, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (image, field_at(list, "items")) {
        MEM_AUTO char *references = mem_strdup(field_text(image, "references"));
        for (char *rest = references; rest != NULL;)
            json_object_set(digests, strsep(&rest, " "), field_at(image, "manifest"));
    }
    return 0;
}

static int list_cluster(const struct project *project, json_t *digests, struct error *error)
{
    json_auto_t *images = NULL;
    bool is_allowed = false;
    if (images_may_use_cluster(project->cli, project->client, "get", &is_allowed, error) < 0 ||
        (is_allowed &&
         resource_list(project->client, &model_kind_loadedimage, NULL, &images, error) < 0))
        return -1;
    JSON_ARRAY_FOREACH (image, images)
        json_object_set(digests, field_text(image, "image"), field_at(image, "manifest"));
    return 0;
}

/* Returns the digest that a new pod would get for the canonical `name`, or "" if that is unknown.
 */
static const char *find_digest(const struct project *project, struct rebuilt_survey *survey,
                               const char *name, bool may_be_hidden)
{
    struct error error = ERROR_INIT;
    if (survey->cluster_digests == NULL) {
        survey->namespace_digests = json_object();
        survey->cluster_digests = json_object();
        if (list_namespace(project, survey->namespace_digests, &error) < 0 ||
            list_cluster(project, survey->cluster_digests, &error) < 0)
            project_print_unchecked(
                project,
                cli_keep(project->cli, "whether an image was built again: %s", error.message));
    }
    const json_t *own = may_be_hidden ? json_object_get(survey->namespace_digests, name) : NULL;
    return json_text(own != NULL ? own : json_object_get(survey->cluster_digests, name));
}

/* If a node has one image under two manifests, its pods may report either digest. */
static bool is_same_image(const struct project *project, const char *digest, const char *other)
{
    const struct images_scope scope = {project->cli, project->client, NULL};
    json_auto_t *config = NULL, *other_config = NULL;
    return images_get_config(&scope, digest, false, &config, &ERROR_INIT) == 0 &&
           images_get_config(&scope, other, false, &other_config, &ERROR_INIT) == 0 &&
           json_equal(config, other_config);
}

/* Returns the digest that the pod's image has now, or NULL unless the pod runs another. */
static const char *find_newer(const struct project *project, struct rebuilt_survey *survey,
                              const struct up_service *service, const json_t *pod)
{
    const char *image = field_text(json_array_get(field_at(pod, "spec.containers"), 0), "image");
    const char *id =
        field_text(json_array_get(field_at(pod, "status.containerStatuses"), 0), "imageID");
    const char *at = strchr(id, '@'), *slash = strrchr(image, '/');
    const char *tag = strchr(slash != NULL ? slash : image, ':');
    if (at == NULL || strchr(image, '@') != NULL ||
        !model_pod_belongs_to(pod, field_text(service->live, "metadata.uid")) ||
        field_at(pod, "metadata.deletionTimestamp") != NULL ||
        string_equal(field_text(pod, "status.phase"), "Failed"))
        return NULL;
    const char *digest = find_digest(
        project, survey,
        cli_keep(project->cli, "%.*s%s", (int)(at - id), id, tag != NULL ? tag : ":latest"),
        model_image_is_local(image) && !up_needs_administrator(service->compose->workload));
    if (digest[0] == '\0' || string_equal(digest, at + 1))
        return NULL;
    const bool may_use_cluster = json_object_size(survey->cluster_digests) > 0;
    return may_use_cluster && is_same_image(project, digest, at + 1) ? NULL : digest;
}

static void set_mark(const struct up_service *service, const char *digest)
{
    json_auto_t *mark = json_pack("{s:{s:s}}", "annotations", ANNOTATION_IMAGE_DIGEST, digest);
    if (digest[0] != '\0')
        json_object_update_recursive(
            field_at(compose_pod_template(service->compose->workload), "metadata"), mark);
}

static const char *mark_of(const json_t *workload)
{
    return project_annotation(compose_pod_template(workload), ANNOTATION_IMAGE_DIGEST);
}

static const char *image_named_by(const json_t *workload)
{
    return field_text(json_array_get(field_at(compose_pod_spec(workload), "containers"), 0),
                      "image");
}

void rebuilt_warn_if_kept(const struct project *project, const struct up_service *service)
{
    const json_t *restored = service->compose->workload;
    if (mark_of(service->live)[0] != '\0' &&
        !string_equal(mark_of(service->live), mark_of(restored)) &&
        string_equal(image_named_by(service->live), image_named_by(restored)))
        output_warning(project->cli,
                       cli_keep(project->cli,
                                "the image of service %s is not restored: %.200s has been built or "
                                "loaded again, and new pods run that version",
                                service->compose->name, image_named_by(restored)));
}

void rebuilt_keep_mark(const struct up_service *service)
{
    set_mark(service, mark_of(service->live));
}

int rebuilt_update_mark(const struct project *project, struct rebuilt_survey *survey,
                        const struct up_service *service, struct error *error)
{
    const bool may_have_pods = json_object_size(field_at(service->live, "status")) > 0;
    if (may_have_pods && survey->pods == NULL &&
        project_list_pods(project, &survey->pods, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (pod, survey->pods)
        set_mark(service, string_or_empty(find_newer(project, survey, service, pod)));
    return 0;
}

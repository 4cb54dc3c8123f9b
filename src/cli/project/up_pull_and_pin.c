/* Pulls images, and pins them by digest in the workloads, so that a service is replaced exactly if
 * its image has changed (docs/adr/0230).
 *
 * `shoal compose pull` reaches only one node's images, and may come before the services exist. It
 * therefore lists the services in a ConfigMap, and the next `shoal up` pulls and pins their images.
 * The list has no digests, because the namespace's users could choose those for a privileged
 * service. It lacks the project's label, so that it outlives `shoal down`. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "src/cli/client/patch.h"
#include "src/cli/images/images.h"
#include "src/cli/output/output.h"
#include "src/cli/project/images/rebuilt.h"
#include "src/cli/project/up.h"

static json_t *container_of(const json_t *workload)
{
    return json_array_get(field_at(compose_pod_spec(workload), "containers"), 0);
}

/* Returns false if the file has chosen the digest, or a build does. */
static bool follows_tag(const struct up *up, const struct up_service *service)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (up_is_built(up, up->services[i].compose) &&
            compose_service_runs_image_of(service->compose, up->services[i].compose))
            return false;
    return strchr(field_text(container_of(service->compose->workload), "image"), '@') == NULL;
}

static bool has_policy(const struct up_service *service, const char *policy)
{
    return string_equal(field_text(container_of(service->compose->workload), "imagePullPolicy"),
                        policy);
}

static bool must_pull(const struct up *up, const struct up_service *service)
{
    const char *option = cli_value(up->arguments, "pull");
    if (has_policy(service, "Never"))
        return false;
    return option != NULL ? string_equal(option, "always")
                          : has_policy(service, "Always") ||
                                json_object_get(up->pulled, service->compose->name) != NULL;
}

/* Returns true if the workload has pods, and all of them run the image with this digest. */
static bool runs_digest(const json_t *workload, const json_t *pods, const char *digest)
{
    bool has_pod = false;
    JSON_ARRAY_FOREACH (pod, pods) {
        const json_t *status = json_array_get(field_at(pod, "status.containerStatuses"), 0);
        if (!model_pod_belongs_to(pod, field_text(workload, "metadata.uid")))
            continue;
        if (strstr(field_text(status, "imageID"), digest) == NULL)
            return false;
        has_pod = true;
    }
    return has_pod;
}

/* Appends the digest that the tag has now. The users of a namespace can shadow its images, so a
 * privileged service takes those of the whole cluster. That works without the namespace's pull
 * secrets, so its failure is only a warning. */
static int pull_service(const struct up *up, const struct up_service *service, const char *image,
                        struct buf *digest, struct error *error)
{
    const struct project *project = &up->project;
    const bool is_privileged = up_needs_administrator(service->compose->workload);
    const struct images_scope scope = {project->cli, project->client,
                                       is_privileged ? NULL : project->namespace_name};
    struct error failure = ERROR_INIT;
    fprintf(project->cli->io.out, "Pulling %s\n", service->compose->name);
    int result = images_pull_digest(&scope, image, digest, &failure);
    if (result < 0 && !is_privileged) {
        *error = failure;
        return error_prefix(error, "nothing was changed: cannot pull the image of service %s",
                            service->compose->name);
    }
    if (result < 0) {
        error_prefix(&failure, "service %s may keep an older image", service->compose->name);
        output_warning(project->cli, failure.message);
    }
    return 0;
}

static int choose_image(const struct up *up, struct up_service *service, json_t **pods,
                        struct error *error)
{
    json_t *container = container_of(service->compose->workload);
    const char *image = field_text(container, "image");
    const char *live_image = field_text(container_of(service->live), "image");
    buf_auto_t pinned = BUF_INIT, digest = BUF_INIT;
    buf_printf(&pinned, "%s@", image);
    service->lacks_pull = must_pull(up, service) && up->project.is_dry_run;
    if (must_pull(up, service) && !service->lacks_pull &&
        pull_service(up, service, image, &digest, error) < 0)
        return -1;
    if (digest.size_bytes == 0) {
        /* As on a Docker host, the last pull lasts. A tenant's choice does not gain privileges. */
        if (string_has_prefix(live_image, buf_text(&pinned)) &&
            (up_needs_administrator(service->live) ||
             !up_needs_administrator(service->compose->workload)))
            json_object_set_new(container, "image", json_string(live_image));
        return 0;
    }
    if (*pods == NULL && project_list_pods(&up->project, pods, error) < 0)
        return -1;
    /* Adding the digest would replace the pods. */
    if (string_equal(live_image, image) && runs_digest(service->live, *pods, buf_text(&digest)))
        return 0;
    buf_append_text(&pinned, buf_text(&digest));
    return json_object_set_new(container, "image", json_string(buf_text(&pinned)));
}

/* Returns a new ConfigMap for the list of pulled services. Takes ownership of `data`. */
static json_t *pulled_list(const struct up *up, json_t *data)
{
    return json_pack("{s:s, s:s, s:{s:o}, s:o}", "apiVersion", "v1", "kind", "ConfigMap",
                     "metadata", "name", json_sprintf("%s.pulled", up->project.compose->label),
                     "data", data);
}

static int read_pulled(struct up *up, struct error *error)
{
    json_auto_t *live = NULL, *list = pulled_list(up, json_object());
    if (resource_get(up->project.client, &model_kind_configmap, up->project.namespace_name,
                     project_name(list), &live, error) < 0 &&
        error->code != ERROR_NOT_FOUND)
        return -1;
    *error = ERROR_INIT;
    json_decref(up->pulled);
    up->pulled = json_incref(json_object_get(live, "data"));
    return 0;
}

int up_pull_selected(struct up *up, struct error *error)
{
    json_auto_t *list = pulled_list(up, json_object());
    json_t *names = json_object_get(list, "data");
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        const char *image = field_text(container_of(service->compose->workload), "image");
        buf_auto_t digest = BUF_INIT;
        if (service->stage == UP_SKIPPED || has_policy(service, "Never") ||
            !follows_tag(up, service))
            continue;
        if (pull_service(up, service, image, &digest, error) < 0)
            return -1;
        json_object_set_new(names, service->compose->name, json_string(""));
    }
    if (json_object_size(names) == 0) {
        fputs("Nothing to pull: the images are built, named by digest, or never pulled\n",
              up->project.cli->io.out);
        return 0;
    }
    if (project_write(&up->project, "PATCH", list, PATCH_MERGE, list, error) == 0)
        return 0;
    if (error->code != ERROR_NOT_FOUND)
        return -1;
    *error = ERROR_INIT;
    return project_write(&up->project, "POST", list, "application/json", list, error);
}

void up_forget_pulled(const struct up *up)
{
    struct error error = ERROR_INIT;
    json_auto_t *list = pulled_list(up, json_object());
    json_t *done = json_object_get(list, "data");
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service->stage != UP_SKIPPED && must_pull(up, service) &&
            json_object_get(up->pulled, service->compose->name) != NULL)
            json_object_set_new(done, service->compose->name, json_null());
    }
    if (json_object_size(done) == 0)
        return;
    const int result = json_object_size(done) == json_object_size(up->pulled)
                           ? project_write(&up->project, "DELETE", list, NULL, NULL, &error)
                           : project_write(&up->project, "PATCH", list, PATCH_MERGE, list, &error);
    if (result < 0 && error.code != ERROR_NOT_FOUND) {
        error_prefix(&error, "the next `shoal up` pulls the images again");
        output_warning(up->project.cli, error.message);
    }
}

static bool keeps_tag(const struct up_service *service)
{
    const char *image = field_text(container_of(service->compose->workload), "image");
    return strchr(image, '@') == NULL &&
           string_equal(image, field_text(container_of(service->live), "image"));
}

int up_pull(struct up *up, struct error *error)
{
    json_auto_t *pods = NULL;
    if (read_pulled(up, error) < 0)
        return -1;
    for (size_t i = 0; i < up->services_count; i++) {
        struct up_service *service = &up->services[i];
        if (service->stage != UP_SKIPPED && follows_tag(up, service) &&
            choose_image(up, service, &pods, error) < 0)
            return -1;
    }
    return 0;
}

int up_mark_rebuilt(struct up *up, struct error *error)
{
    struct rebuilt_survey survey = {};
    int result = 0;
    for (size_t i = 0; i < up->services_count && result == 0; i++) {
        const struct up_service *service = &up->services[i];
        if (service->stage == UP_SKIPPED || !follows_tag(up, service) || !keeps_tag(service))
            continue;
        rebuilt_keep_mark(service);
        if (!must_pull(up, service))
            result = rebuilt_update_mark(&up->project, &survey, service, error);
    }
    rebuilt_survey_fini(&survey);
    return result;
}

#include <ctype.h>
#include <string.h>

#include "base/assert.h"
#include "base/jsontext.h"
#include "convert.h"
#include "spec/field.h"
#include "spec/revision.h"

/* ---- fields that are one value of the pod */

static void read_host_name(struct service *service, json_t *value, const struct spec_path *path)
{
    const char *text = convert_text(service->conversion, value, path);
    char name[NAME_BYTES_MAX];
    if (text == NULL)
        return;
    convert_name(text, name);
    (void)json_object_set_new(service->pod, "hostname", json_string(name));
}

static void read_stop_grace(struct service *service, json_t *value, const struct spec_path *path)
{
    (void)json_object_set_new(service->pod, "terminationGracePeriodSeconds",
                              json_integer(convert_seconds(service->conversion, value, path)));
}

/* Of pid, ipc and network_mode: what the pod shares with its machine. */
static void read_host_share(struct service *service, json_t *value, const struct spec_path *path,
                            const char *field)
{
    const char *text = convert_text(service->conversion, value, path);
    if (text != NULL && strcmp(text, "host") == 0)
        (void)json_object_set_new(service->pod, field, json_true());
    else if (text != NULL &&
             (strncmp(text, "service:", 8) == 0 || strncmp(text, "container:", 10) == 0))
        convert_refuse(
            service->conversion, path,
            "%s: containers that share this belong into one pod; convert them apart, and "
            "write them as two `containers` of one Deployment",
            text);
}

static void read_pid(struct service *service, json_t *value, const struct spec_path *path)
{
    read_host_share(service, value, path, "hostPID");
}

/* Process 1, which reaps what others leave behind, is the pod's then. */
static void read_init(struct service *service, json_t *value, const struct spec_path *path)
{
    if (convert_truth(service->conversion, value, path))
        (void)json_object_set_new(service->pod, "shareProcessNamespace", json_true());
}

static void read_ipc(struct service *service, json_t *value, const struct spec_path *path)
{
    read_host_share(service, value, path, "hostIPC");
}

static void read_network_mode(struct service *service, json_t *value, const struct spec_path *path)
{
    read_host_share(service, value, path, "hostNetwork");
}

/* "name:address" or "name=address" */
static void read_extra_hosts(struct service *service, json_t *value, const struct spec_path *path)
{
    json_t *list = convert_list(service->conversion, value, path);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *text = json_text(json_array_get(list, i));
        size_t length = strcspn(text, "=:");
        if (text[length] == '\0' || strcmp(text + length + 1, "host-gateway") == 0) {
            convert_note(service->conversion, SPEC_PATH_INDEX(path, i),
                         "left out: write the machine's address, as NAME:ADDRESS");
            continue;
        }
        convert_push(
            service->pod, "hostAliases",
            json_pack("{s:s, s:[s#]}", "ip", text + length + 1, "hostnames", text, (int)length));
    }
    json_decref(list);
}

static void read_dns(struct service *service, json_t *value, const struct spec_path *path,
                     const char *field)
{
    json_t *config = json_object_get(service->pod, "dnsConfig");
    if (config == NULL) {
        config = json_object();
        (void)json_object_set_new(service->pod, "dnsConfig", config);
    }
    (void)json_object_set_new(config, field, convert_list(service->conversion, value, path));
}

static void read_dns_servers(struct service *service, json_t *value, const struct spec_path *path)
{
    read_dns(service, value, path, "nameservers");
}

static void read_dns_search(struct service *service, json_t *value, const struct spec_path *path)
{
    read_dns(service, value, path, "searches");
}

static json_t *security_of(struct service *service)
{
    json_t *security = json_object_get(service->pod, "securityContext");
    if (security == NULL) {
        security = json_object();
        (void)json_object_set_new(service->pod, "securityContext", security);
    }
    return security;
}

static void read_sysctls(struct service *service, json_t *value, const struct spec_path *path)
{
    const char *name = NULL;
    json_t *text = NULL;
    json_t *map = convert_map(service->conversion, value, path, '=');
    json_object_foreach(map, name, text)
    {
        convert_push(security_of(service), "sysctls",
                     json_pack("{s:s, s:O}", "name", name, "value", text));
    }
    json_decref(map);
}

static void read_groups(struct service *service, json_t *value, const struct spec_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        convert_push(security_of(service), "supplementalGroups",
                     json_integer(convert_number(service->conversion, json_array_get(value, i),
                                                 SPEC_PATH_INDEX(path, i), 0)));
}

/* "linux/arm64/v8" */
static void read_platform(struct service *service, json_t *value, const struct spec_path *path)
{
    const char *text = convert_text(service->conversion, value, path);
    const char *processor = text != NULL ? strchr(text, '/') : NULL;
    if (processor != NULL)
        (void)json_object_set_new(service->pod, "nodeSelector",
                                  json_pack("{s:s#}", "kubernetes.io/arch", processor + 1,
                                            (int)strcspn(processor + 1, "/")));
}

/* Whether Kubernetes takes it as an annotation; labels of Compose may be any text. */
static bool fits_annotation(const char *name)
{
    const char *last = strrchr(name, '/');
    size_t length = strlen(last != NULL ? last + 1 : name);
    return length > 0 && length < NAME_BYTES_MAX && isalnum((unsigned char)name[0]) &&
           isalnum((unsigned char)name[strlen(name) - 1]) &&
           name[strspn(
               name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789./_-")] == '\0';
}

static void read_labels(struct service *service, json_t *value, const struct spec_path *path)
{
    const char *name = NULL;
    json_t *text = NULL;
    json_t *map = convert_map(service->conversion, value, path, '=');
    bool traefik = false;
    json_object_foreach(map, name, text)
    {
        if (strncmp(name, "traefik.", 8) == 0)
            traefik = true;
        else if (fits_annotation(name))
            (void)json_object_set_new(service->annotations, name,
                                      json_is_null(text) ? json_string("") : json_incref(text));
        else
            convert_note(service->conversion, path,
                         "'%.80s' is left out: no annotation can be called so", name);
    }
    if (traefik)
        convert_note(service->conversion, path,
                     "traefik's are left out: write an Ingress, which every machine serves");
    json_decref(map);
}

/* ---- what kind of workload it is */

/* Somebody waits for its end, or it says itself that it is to run once. */
static bool runs_once(const struct conversion *conversion, const char *name, json_t *source)
{
    json_t *services = json_object_get(conversion->file, "services");
    const char *other = NULL;
    json_t *service = NULL;
    const char *restart = field_text(source, "restart");
    if (strcmp(restart, "no") == 0 || json_is_false(json_object_get(source, "restart")))
        return json_object_get(source, "ports") == NULL &&
               json_object_get(source, "expose") == NULL;
    json_object_foreach(services, other, service)
    {
        json_t *waits = json_object_get(json_object_get(service, "depends_on"), name);
        if (strcmp(field_text(waits, "condition"), "service_completed_successfully") == 0)
            return true;
    }
    return false;
}

static enum service_kind choose_kind(struct conversion *conversion, const char *name,
                                     json_t *source, const struct spec_path *path)
{
    return deploy_kind(conversion, field_at(source, "deploy.mode"),
                       SPEC_PATH_KEY(SPEC_PATH_KEY(path, "deploy"), "mode"),
                       runs_once(conversion, name, source) ? SERVICE_JOB : SERVICE_DEPLOYMENT);
}

static void read_depends(struct service *service, json_t *value, const struct spec_path *path)
{
    const char *name = NULL;
    json_t *waits = NULL;
    json_object_foreach(value, name, waits)
    {
        if (strcmp(field_text(waits, "condition"), "service_completed_successfully") == 0)
            convert_note(
                service->conversion, SPEC_PATH_KEY(path, name),
                "starts beside %s, not behind it: containers that end are started again until "
                "what they need is there",
                name);
    }
}

/* Says the command that builds it. */
static void read_build(struct service *service, json_t *value, const struct spec_path *path)
{
    static const char *const options[][2] = {{"dockerfile", "--file"}, {"target", "--target"}};
    const char *folder = json_is_string(value) ? json_text(value) : field_text(value, "context");
    struct buf command = BUF_INIT;
    if (folder[0] == '\0')
        folder = ".";
    buf_printf(&command, "shoal image build -t %s", field_text(service->container, "image"));
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        const char *text = field_text(value, options[i][0]);
        if (text[0] != '\0')
            buf_printf(&command, " %s %s%s%s", options[i][1], i == 0 ? folder : "",
                       i == 0 ? "/" : "", text);
    }
    convert_note(service->conversion, path, "build the image first: %s %s", buf_text(&command),
                 folder);
    buf_fini(&command);
}

/* ---- all fields of a service (github.com/compose-spec/compose-spec, 05-services.md) */

#define NO_SUCH_LIMIT "a pod has no such limit; memory, processor time and processes are limited"

static const struct convert_field fields[] = {
    {.name = "image"}, /* this and the next two: see read_first */
    {.name = "env_file"},
    {.name = "environment"},
    {.name = "build", .read = read_build},
    {.name = "command", .read = container_command},
    {.name = "entrypoint", .read = container_entrypoint},
    {.name = "ports", .read = ports_published, .is_list = true},
    {.name = "expose", .read = ports_exposed},
    {.name = "links", .read = ports_links},
    {.name = "networks", .read = ports_networks},
    {.name = "network_mode", .read = read_network_mode},
    {.name = "volumes", .read = volumes_read, .is_list = true},
    {.name = "tmpfs", .read = mounts_tmpfs},
    {.name = "configs", .read = mounts_configs, .is_list = true},
    {.name = "secrets", .read = mounts_secrets, .is_list = true},
    {.name = "shm_size", .read = mounts_shared_memory},
    {.name = "deploy", .read = deploy_read},
    {.name = "scale", .read = deploy_replicas},
    {.name = "cpus", .read = deploy_processors},
    {.name = "mem_limit", .read = deploy_memory},
    {.name = "mem_reservation", .read = deploy_memory_requested},
    {.name = "gpus", .read = deploy_gpus},
    {.name = "healthcheck", .read = container_health},
    {.name = "user", .read = container_user},
    {.name = "group_add", .read = read_groups, .is_list = true},
    {.name = "working_dir", .read = container_working_directory},
    {.name = "tty", .read = container_terminal},
    {.name = "stdin_open", .read = container_standard_input},
    {.name = "read_only", .read = container_read_only},
    {.name = "privileged", .read = container_privileged},
    {.name = "cap_add", .read = container_capabilities_add},
    {.name = "cap_drop", .read = container_capabilities_drop},
    {.name = "security_opt", .read = container_security_options},
    {.name = "pull_policy", .read = container_pull_policy},
    {.name = "stop_signal", .read = container_stop_signal},
    {.name = "stop_grace_period", .read = read_stop_grace},
    {.name = "hostname", .read = read_host_name},
    {.name = "extra_hosts", .read = read_extra_hosts},
    {.name = "dns", .read = read_dns_servers},
    {.name = "dns_search", .read = read_dns_search},
    {.name = "sysctls", .read = read_sysctls},
    {.name = "pid", .read = read_pid},
    {.name = "ipc", .read = read_ipc},
    {.name = "init", .read = read_init},
    {.name = "platform", .read = read_platform},
    {.name = "labels", .read = read_labels},
    {.name = "annotations", .read = read_labels},
    {.name = "depends_on", .read = read_depends},
    {.name = "profiles"},
    {.name = "restart"},
    {.name = "container_name"},
    {.name = "attach"},
    {.name = "develop"},
    {.name = "logging"},
    {.name = "oom_score_adj"},
    {.name = "cpu_shares"},
    {.name = "runtime"},
    {.name = "cgroup"},
    {.name = "isolation"},
    {.name = "mac_address"},
    {.name = "uts"},
    {.name = "domainname", .note = "pods are called by the names of their Services"},
    {.name = "dns_opt", .note = "write it as dnsConfig.options of the pod"},
    {.name = "devices",
     .note = "describe the device on its machine (docs/train.md, GPUs) and "
             "ask for it "
             "under resources.limits"},
    {.name = "device_cgroup_rules", .note = "a container opens the devices that it asks for"},
    {.name = "ulimits", .note = NO_SUCH_LIMIT},
    {.name = "pids_limit", .note = NO_SUCH_LIMIT},
    {.name = "blkio_config", .note = NO_SUCH_LIMIT},
    {.name = "cpuset", .note = NO_SUCH_LIMIT},
    {.name = "cpu_quota", .note = "write `cpus`"},
    {.name = "cpu_period", .note = "write `cpus`"},
    {.name = "cpu_count", .note = "write `cpus`"},
    {.name = "cpu_percent", .note = "write `cpus`"},
    {.name = "memswap_limit", .note = NO_SUCH_LIMIT},
    {.name = "mem_swappiness", .note = NO_SUCH_LIMIT},
    {.name = "storage_opt", .note = "write a limit of ephemeral-storage under resources"},
    {.name = "oom_kill_disable", .note = "nothing a pod does may hurt its machine"},
    {.name = "cgroup_parent", .note = "pods have cgroups of their own"},
    {.name = "userns_mode", .note = "hostUsers: false gives the pod users of its own"},
    {.name = "credential_spec", .note = "it is for Windows"},
    {.name = "volumes_from", .is_list = true}, /* after its own: see service_convert */
    {.name = "external_links", .note = "the names of other Services are known everywhere"},
    {.name = "extends", .read = volumes_check_extends},
    {.name = "label_file", .note = "write the labels under `labels`"},
    {.name = "post_start", .note = "write it as lifecycle.postStart of the container"},
    {.name = "pre_stop", .note = "write it as lifecycle.preStop of the container"},
    {.name = "provider", .note = "only Docker knows what it provides"},
    {.name = "models", .note = "a model server is a service with an image of its own"},
    {.name = "use_api_socket", .note = "there is no Docker here"},
    {.name = NULL},
};

/* ---- the workload */

static json_t *make_template(struct service *service)
{
    json_t *metadata = json_pack("{s:{s:s, s:s}}", "labels", "app", service->object_name,
                                 "app.kubernetes.io/part-of", service->conversion->project);
    if (json_object_size(service->annotations) > 0)
        (void)json_object_set(metadata, "annotations", service->annotations);
    return json_pack("{s:o, s:O}", "metadata", metadata, "spec", service->pod);
}

static void add_workload(struct service *service)
{
    static const struct {
        const char *api_version, *kind;
    } kinds[] = {[SERVICE_DEPLOYMENT] = {"apps/v1", "Deployment"},
                 [SERVICE_DAEMON_SET] = {"apps/v1", "DaemonSet"},
                 [SERVICE_JOB] = {"batch/v1", "Job"}};
    json_t *spec = json_object();
    if (service->kind == SERVICE_DEPLOYMENT)
        (void)json_object_set_new(spec, "replicas", json_integer(service->replicas));
    else if (service->kind == SERVICE_JOB)
        (void)json_object_set_new(service->pod, "restartPolicy", json_string("OnFailure"));
    if (service->kind != SERVICE_JOB)
        (void)json_object_set_new(
            spec, "selector", json_pack("{s:{s:s}}", "matchLabels", "app", service->object_name));
    (void)json_object_update(spec, service->workload);
    (void)json_object_set_new(spec, "template", make_template(service));
    json_t *object = convert_object(service->conversion, kinds[service->kind].api_version,
                                    kinds[service->kind].kind, service->object_name,
                                    service->object_name, json_pack("{s:o}", "spec", spec));
    if (service->undoes)
        (void)json_object_set_new(json_object_get(object, "metadata"), "annotations",
                                  json_pack("{s:s}", SPEC_ANNOTATION_UNDO, "true"));
    (void)json_array_append_new(service->conversion->workloads, object);
}

/* Compose stops a container before it starts the next one. Two database servers on one directory
 * destroy it. */
static void keep_one_writer(struct service *service, json_t *source, const struct spec_path *path)
{
    if (!service->writes_data || service->kind != SERVICE_DEPLOYMENT)
        return;
    if (field_at(source, "deploy.update_config") != NULL)
        convert_note(service->conversion,
                     SPEC_PATH_KEY(SPEC_PATH_KEY(path, "deploy"), "update_config"),
                     "order and parallelism are not used: the service writes to a volume, so all "
                     "old pods stop before new ones start");
    (void)json_object_set_new(service->workload, "strategy",
                              json_pack("{s:s}", "type", "Recreate"));
}

static void name_service(struct service *service, const struct spec_path *path)
{
    convert_name(service->name, service->object_name);
    if (service->object_name[0] == '\0')
        convert_refuse(service->conversion, path, "a service needs a name with a letter or digit");
    else if (strcmp(service->object_name, service->name) != 0)
        convert_note(service->conversion, path,
                     "other pods reach it as %s: names have small letters, digits and \"-\"",
                     service->object_name);
}

/* What other fields go by: `build` names the image, and commands may name variables. */
static void read_first(struct service *service, json_t *source, const struct spec_path *path)
{
    static const struct convert_field first[] = {
        {.name = "image", .read = container_image},
        {.name = "env_file", .read = container_env_file},
        {.name = "environment", .read = container_environment},
        {.name = NULL}};
    for (const struct convert_field *field = first; field->name != NULL; field++) {
        json_t *value = json_object_get(source, field->name);
        if (value != NULL && !json_is_null(value))
            field->read(service, value, SPEC_PATH_KEY(path, field->name));
    }
}

void service_convert(struct conversion *conversion, const char *name, json_t *source,
                     const struct spec_path *path)
{
    struct service service = {.conversion = conversion,
                              .name = name,
                              .kind = choose_kind(conversion, name, source, path),
                              .is_built = json_object_get(source, "build") != NULL,
                              .replicas = 1,
                              .workload = json_object(),
                              .annotations = json_object(),
                              .pod = json_object(),
                              .container = json_object(),
                              .names = json_array(),
                              .inside_ports = json_array(),
                              .public_ports = json_array()};
    name_service(&service, path);
    convert_push(service.pod, "containers", json_incref(service.container));
    (void)json_object_set_new(service.container, "name", json_string(service.object_name));
    (void)json_object_set_new(
        service.container, "image",
        json_sprintf("%s-%s:latest", conversion->project, service.object_name));
    read_first(&service, source, path);
    convert_fields(&service, source, path, fields);
    if (json_object_get(source, "image") == NULL && json_object_get(source, "build") == NULL)
        convert_refuse(conversion, path, "needs an `image` or a `build`");
    volumes_inherit(&service, json_object_get(source, "volumes_from"),
                    SPEC_PATH_KEY(path, "volumes_from"));
    keep_one_writer(&service, source, path);
    add_workload(&service);
    ports_finish(&service);
    json_decref(service.workload);
    json_decref(service.annotations);
    json_decref(service.pod);
    json_decref(service.container);
    json_decref(service.names);
    json_decref(service.inside_ports);
    json_decref(service.public_ports);
}

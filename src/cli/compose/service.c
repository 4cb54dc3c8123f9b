#include <ctype.h>
#include <string.h>

#include "base/json_text.h"
#include "convert.h"
#include "model/encoding/json_field.h"
#include "model/object/revision.h"

/* ---- Pod fields */

static void read_host_name(struct service *service, json_t *value, const struct model_path *path)
{
    const char *text = convert_text(service->conversion, value, path);
    char name[NAME_BYTES_MAX];
    if (text == NULL)
        return;
    convert_name(text, name);
    (void)json_object_set_new(service->pod, "hostname", json_string(name));
}

static void read_stop_grace(struct service *service, json_t *value, const struct model_path *path)
{
    (void)json_object_set_new(service->pod, "terminationGracePeriodSeconds",
                              json_integer(convert_seconds(service->conversion, value, path)));
}

/* Converts pid, ipc or network_mode, which share a namespace with the host. */
static void read_host_share(struct service *service, json_t *value, const struct model_path *path,
                            const char *field)
{
    const char *text = convert_text(service->conversion, value, path);
    if (text != NULL && strcmp(text, "host") == 0)
        (void)json_object_set_new(service->pod, field, json_true());
    else if (text != NULL &&
             (strncmp(text, "service:", 8) == 0 || strncmp(text, "container:", 10) == 0))
        convert_error(service->conversion, path,
                      "%s: containers that share a namespace must be in one pod; convert them "
                      "separately, then list both under `containers` of one Deployment",
                      text);
}

static void read_pid(struct service *service, json_t *value, const struct model_path *path)
{
    read_host_share(service, value, path, "hostPID");
}

/* Converts `init` to a shared PID namespace, in which the pod's PID 1 reaps orphaned processes. */
static void read_init(struct service *service, json_t *value, const struct model_path *path)
{
    if (convert_bool(service->conversion, value, path))
        (void)json_object_set_new(service->pod, "shareProcessNamespace", json_true());
}

static void read_ipc(struct service *service, json_t *value, const struct model_path *path)
{
    read_host_share(service, value, path, "hostIPC");
}

static void read_network_mode(struct service *service, json_t *value, const struct model_path *path)
{
    read_host_share(service, value, path, "hostNetwork");
}

/* Converts entries of the form "name:address" or "name=address". */
static void read_extra_hosts(struct service *service, json_t *value, const struct model_path *path)
{
    json_t *list = convert_list(service->conversion, value, path);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *text = json_text(json_array_get(list, i));
        size_t length = strcspn(text, "=:");
        if (text[length] == '\0' || strcmp(text + length + 1, "host-gateway") == 0) {
            convert_note(service->conversion, MODEL_PATH_INDEX(path, i),
                         "ignored: give the host's address explicitly, as NAME:ADDRESS");
            continue;
        }
        convert_push(
            service->pod, "hostAliases",
            json_pack("{s:s, s:[s#]}", "ip", text + length + 1, "hostnames", text, (int)length));
    }
    json_decref(list);
}

static void read_dns(struct service *service, json_t *value, const struct model_path *path,
                     const char *field)
{
    json_t *config = json_object_get(service->pod, "dnsConfig");
    if (config == NULL) {
        config = json_object();
        (void)json_object_set_new(service->pod, "dnsConfig", config);
    }
    (void)json_object_set_new(config, field, convert_list(service->conversion, value, path));
}

static void read_dns_servers(struct service *service, json_t *value, const struct model_path *path)
{
    read_dns(service, value, path, "nameservers");
}

static void read_dns_search(struct service *service, json_t *value, const struct model_path *path)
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

static void read_sysctls(struct service *service, json_t *value, const struct model_path *path)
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

static void read_groups(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        convert_push(security_of(service), "supplementalGroups",
                     json_integer(convert_number(service->conversion, json_array_get(value, i),
                                                 MODEL_PATH_INDEX(path, i), 0)));
}

/* Converts a platform such as "linux/arm64/v8" to a nodeSelector. */
static void read_platform(struct service *service, json_t *value, const struct model_path *path)
{
    const char *text = convert_text(service->conversion, value, path);
    const char *architecture = text != NULL ? strchr(text, '/') : NULL;
    if (architecture != NULL)
        (void)json_object_set_new(service->pod, "nodeSelector",
                                  json_pack("{s:s#}", "kubernetes.io/arch", architecture + 1,
                                            (int)strcspn(architecture + 1, "/")));
}

/* Returns true if `name` is a valid annotation key. Compose labels can be any string. */
static bool fits_annotation(const char *name)
{
    const char *last = strrchr(name, '/');
    size_t length = strlen(last != NULL ? last + 1 : name);
    return length > 0 && length < NAME_BYTES_MAX && isalnum((unsigned char)name[0]) &&
           isalnum((unsigned char)name[strlen(name) - 1]) &&
           name[strspn(
               name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789./_-")] == '\0';
}

static void read_labels(struct service *service, json_t *value, const struct model_path *path)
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
                         "ignored: '%.80s' is not a valid annotation key", name);
    }
    if (traefik)
        convert_note(service->conversion, path,
                     "Traefik labels are ignored; use an Ingress, which every node serves");
    json_decref(map);
}

/* ---- Workload kind */

/* With `restart: no`, returns true if the service has neither `ports` nor `expose`. Otherwise,
 * returns true if another service waits for it to complete. */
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
                                     json_t *source, const struct model_path *path)
{
    return deploy_kind(conversion, field_at(source, "deploy.mode"),
                       MODEL_PATH_KEY(MODEL_PATH_KEY(path, "deploy"), "mode"),
                       runs_once(conversion, name, source) ? SERVICE_JOB : SERVICE_DEPLOYMENT);
}

static void read_depends(struct service *service, json_t *value, const struct model_path *path)
{
    const char *name = NULL;
    json_t *waits = NULL;
    json_object_foreach(value, name, waits)
    {
        if (strcmp(field_text(waits, "condition"), "service_completed_successfully") == 0)
            convert_note(service->conversion, MODEL_PATH_KEY(path, name),
                         "does not wait for %s to complete; containers that exit are restarted "
                         "until their dependencies are ready",
                         name);
    }
}

/* Prints the command that builds the image. */
static void read_build(struct service *service, json_t *value, const struct model_path *path)
{
    static const char *const options[][2] = {{"dockerfile", "--file"}, {"target", "--target"}};
    const char *directory = json_is_string(value) ? json_text(value) : field_text(value, "context");
    struct buf command = BUF_INIT;
    if (directory[0] == '\0')
        directory = ".";
    buf_printf(&command, "shoal image build -t %s", field_text(service->container, "image"));
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        const char *text = field_text(value, options[i][0]);
        if (text[0] != '\0')
            buf_printf(&command, " %s %s%s%s", options[i][1], i == 0 ? directory : "",
                       i == 0 ? "/" : "", text);
    }
    convert_note(service->conversion, path, "build the image first: %s %s", buf_text(&command),
                 directory);
    buf_fini(&command);
}

/* ---- All fields of a service (github.com/compose-spec/compose-spec, 05-services.md) */

#define NO_SUCH_LIMIT "pods have no equivalent limit; only memory, CPU and processes are limited"

static const struct convert_field fields[] = {
    {.name = "image"}, /* These three are converted in `read_first`. */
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
    {.name = "cpus", .read = deploy_cpus},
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
    {.name = "domainname", .note = "pods are addressed by their Service names"},
    {.name = "dns_opt", .note = "set dnsConfig.options on the pod"},
    {.name = "devices",
     .note = "declare the device on its node and request it under resources.limits"},
    {.name = "device_cgroup_rules", .note = "a container can open the devices that it requests"},
    {.name = "ulimits", .note = NO_SUCH_LIMIT},
    {.name = "pids_limit", .note = NO_SUCH_LIMIT},
    {.name = "blkio_config", .note = NO_SUCH_LIMIT},
    {.name = "cpuset", .note = NO_SUCH_LIMIT},
    {.name = "cpu_quota", .note = "use `cpus`"},
    {.name = "cpu_period", .note = "use `cpus`"},
    {.name = "cpu_count", .note = "use `cpus`"},
    {.name = "cpu_percent", .note = "use `cpus`"},
    {.name = "memswap_limit", .note = NO_SUCH_LIMIT},
    {.name = "mem_swappiness", .note = NO_SUCH_LIMIT},
    {.name = "storage_opt", .note = "set an ephemeral-storage limit under resources"},
    {.name = "oom_kill_disable", .note = "the OOM killer protects the node and cannot be disabled"},
    {.name = "cgroup_parent", .note = "each pod has its own cgroup"},
    {.name = "userns_mode", .note = "set hostUsers: false to run the pod in a user namespace"},
    {.name = "credential_spec", .note = "it applies only to Windows"},
    /* Converted by `service_convert`, after `volumes`. */
    {.name = "volumes_from", .is_list = true},
    {.name = "external_links", .note = "all Services are reachable by name"},
    {.name = "extends", .read = volumes_check_extends},
    {.name = "label_file", .note = "list the labels under `labels`"},
    {.name = "post_start", .note = "set lifecycle.postStart on the container"},
    {.name = "pre_stop", .note = "set lifecycle.preStop on the container"},
    {.name = "provider", .note = "providers require Docker"},
    {.name = "models", .note = "run the model server as a service with its own image"},
    {.name = "use_api_socket", .note = "nodes have no Docker API socket"},
    {.name = NULL},
};

/* ---- The workload */

static json_t *build_template(struct service *service)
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
    (void)json_object_set_new(spec, "template", build_template(service));
    json_t *object = convert_object(service->conversion, kinds[service->kind].api_version,
                                    kinds[service->kind].kind, service->object_name,
                                    service->object_name, json_pack("{s:o}", "spec", spec));
    if (service->rolls_back)
        (void)json_object_set_new(json_object_get(object, "metadata"), "annotations",
                                  json_pack("{s:s}", MODEL_ANNOTATION_UNDO, "true"));
    (void)json_array_append_new(service->conversion->workloads, object);
}

/* Uses the Recreate strategy for services that write to a volume. Compose stops the old container
 * first, and two database servers on one directory would corrupt it. */
static void keep_one_writer(struct service *service, json_t *source, const struct model_path *path)
{
    if (!service->writes_data || service->kind != SERVICE_DEPLOYMENT)
        return;
    if (field_at(source, "deploy.update_config") != NULL)
        convert_note(service->conversion,
                     MODEL_PATH_KEY(MODEL_PATH_KEY(path, "deploy"), "update_config"),
                     "order and parallelism are ignored: the service writes to a volume, so all "
                     "old pods stop before new ones start");
    (void)json_object_set_new(service->workload, "strategy",
                              json_pack("{s:s}", "type", "Recreate"));
}

static void name_service(struct service *service, const struct model_path *path)
{
    convert_name(service->name, service->object_name);
    if (service->object_name[0] == '\0')
        convert_error(service->conversion, path, "a service name must contain a letter or digit");
    else if (strcmp(service->object_name, service->name) != 0)
        convert_note(service->conversion, path,
                     "renamed to %s: names may contain only lowercase letters, digits and \"-\"",
                     service->object_name);
}

/* Converts `image` and the environment first, because `build` needs the image and commands may
 * refer to variables. */
static void read_first(struct service *service, json_t *source, const struct model_path *path)
{
    static const struct convert_field first[] = {
        {.name = "image", .read = container_image},
        {.name = "env_file", .read = container_env_file},
        {.name = "environment", .read = container_environment},
        {.name = NULL}};
    for (const struct convert_field *field = first; field->name != NULL; field++) {
        json_t *value = json_object_get(source, field->name);
        if (value != NULL && !json_is_null(value))
            field->read(service, value, MODEL_PATH_KEY(path, field->name));
    }
}

void service_convert(struct conversion *conversion, const char *name, json_t *source,
                     const struct model_path *path)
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
                              .internal_ports = json_array(),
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
        convert_error(conversion, path, "must have `image` or `build`");
    volumes_inherit(&service, json_object_get(source, "volumes_from"),
                    MODEL_PATH_KEY(path, "volumes_from"));
    keep_one_writer(&service, source, path);
    add_workload(&service);
    ports_finish(&service);
    json_decref(service.workload);
    json_decref(service.annotations);
    json_decref(service.pod);
    json_decref(service.container);
    json_decref(service.names);
    json_decref(service.internal_ports);
    json_decref(service.public_ports);
}

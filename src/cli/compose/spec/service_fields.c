/* The field table: services. */
#include "src/cli/compose/spec/table.h"

/* clang-format off */
#define NO_SUCH_LIMIT "pods have no such limit"
#define ONLY_WINDOWS  "it applies only to Windows"
#define ONE_INTERFACE "a pod has one network interface"
#define OWNED_BY_ROOT "the file belongs to root; use `mode` to grant access"
#define LIKE_MAIN     "a hook runs with the settings of its container"

static const struct spec_field device_rate[] = {
    {IS("path", TEXT, 0)},
    {IS("rate", BYTES, 0)},
    {.name = NULL},
};

static const struct spec_field device_weight[] = {
    {IS("path", TEXT, 0)},
    {IS("weight", INTEGER, 0)},
    {.name = NULL},
};

static const struct spec_field block_io[] = {
    {MAP("device_read_bps", device_rate, LIST)},
    {MAP("device_read_iops", device_rate, LIST)},
    {MAP("device_write_bps", device_rate, LIST)},
    {MAP("device_write_iops", device_rate, LIST)},
    {IS("weight", INTEGER, 0)},
    {MAP("weight_device", device_weight, LIST)},
    {.name = NULL},
};

static const struct spec_field file_reference[] = {
    {IS("gid", TEXT, 0), WARNED(OWNED_BY_ROOT)},
    {IS("mode", MODE, ZERO)},
    {IS("source", TEXT, 0)},
    {IS("target", TEXT, 0)},
    {IS("uid", TEXT, 0), WARNED(OWNED_BY_ROOT)},
    {.name = NULL},
};

static const struct spec_field credentials[] = {
    {IS("config", TEXT, 0)},
    {IS("file", TEXT, 0)},
    {IS("registry", TEXT, 0)},
    {.name = NULL},
};

static const struct spec_field dependency[] = {
    {IS("condition", TEXT, REQUIRED),
     .choices = "service_started|service_healthy|service_completed_successfully"},
    {IS("required", BOOLEAN, ZERO)},
    {IS("restart", BOOLEAN, 0)},
    {.name = NULL},
};

static const struct spec_field hook[] = {
    {IS("command", COMMAND, WORDS | REQUIRED)},
    {IS("environment", PAIRS, NULLS), WARNED(LIKE_MAIN)},
    {IS("privileged", BOOLEAN, 0), WARNED(LIKE_MAIN)},
    {IS("user", TEXT, 0), WARNED(LIKE_MAIN)},
    {IS("working_dir", TEXT, 0), WARNED(LIKE_MAIN)},
    {.name = NULL},
};

static const struct spec_field init_step[] = {
    {IS("command", COMMAND, WORDS)},
    {IS("environment", PAIRS, NULLS)},
    {IS("image", TEXT, 0)},
    {IS("per_replica", BOOLEAN, 0)},
    {IS("privileged", BOOLEAN, 0)},
    {IS("user", TEXT, 0)},
    {IS("working_dir", TEXT, 0)},
    {.name = NULL},
};

static const struct spec_field watch[] = {
    {IS("action", TEXT, REQUIRED), .choices = "rebuild|sync|restart|sync+restart|sync+exec"},
    {MAP("exec", hook, ALWAYS)},
    {IS("ignore", TEXT, SINGLE)},
    {IS("include", TEXT, SINGLE)},
    {IS("initial_sync", BOOLEAN, 0)},
    {IS("path", TEXT, REQUIRED)},
    {IS("target", TEXT, 0)},
    {.name = NULL},
};

static const struct spec_field develop[] = {
    {MAP("watch", watch, LIST)},
    {.name = NULL},
};

static const struct spec_field device[] = {
    {IS("permissions", TEXT, 0)},
    {IS("source", TEXT, REQUIRED)},
    {IS("target", TEXT, REQUIRED)},
    {.name = NULL},
};

static const struct spec_field env_file[] = {
    {IS("format", TEXT, 0), .choices = "raw"},
    {IS("path", TEXT, REQUIRED)},
    {IS("required", BOOLEAN, OPT_OUT)},
    {.name = NULL},
};

static const struct spec_field extends[] = {
    {IS("file", TEXT, 0)},
    {IS("service", TEXT, REQUIRED)},
    {.name = NULL},
};

static const struct spec_field health[] = {
    {IS("disable", BOOLEAN, 0)},
    {IS("interval", DURATION, ZERO)},
    {IS("retries", INTEGER, ZERO)},
    {IS("start_interval", DURATION, ZERO), HARMLESS("a check is retried until it first passes")},
    {IS("start_period", DURATION, ZERO), HONORED(NULL, "`shoal up` waits this much longer for the check")},
    {IS("test", TEST, REPLACE)},
    {IS("timeout", DURATION, ZERO)},
    {.name = NULL},
};

static const struct spec_field logging[] = {
    {IS("driver", TEXT, 0)},
    {IS("options", PAIRS, MAP_ONLY), HARMLESS("each node limits the size of its logs")},
    {.name = NULL},
};

static const struct spec_field model[] = {
    {IS("endpoint_var", TEXT, 0)},
    {IS("model_var", TEXT, 0)},
    {.name = NULL},
};

static const struct spec_field attachment[] = {
    {DISTINCT("aliases", LIST), HONORED(NULL, "Services, which the whole namespace can resolve")},
    {IS("driver_opts", PAIRS, MAP_ONLY), WARNED(ONE_INTERFACE)},
    {IS("gw_priority", INTEGER, 0), HARMLESS(ONE_INTERFACE)},
    {IS("interface_name", TEXT, 0), WARNED(ONE_INTERFACE)},
    {IS("ipv4_address", TEXT, 0), WARNED(NO_ADDRESS)},
    {IS("ipv6_address", TEXT, 0), WARNED(NO_ADDRESS)},
    {DISTINCT("link_local_ips", LIST), WARNED(NO_ADDRESS)},
    {IS("mac_address", TEXT, 0), WARNED(NO_ADDRESS)},
    {IS("priority", INTEGER, 0), HARMLESS(ONE_INTERFACE)},
    {.name = NULL},
};

static const struct spec_field port[] = {
    {IS("app_protocol", TEXT, 0)},
    {IS("host_ip", TEXT, 0), HONORED(NULL, "`127.0.0.1` is a `hostPort`; others cause a note")},
    {IS("mode", TEXT, 0), HONORED(NULL, "`host` is a `hostPort`")},
    {IS("name", TEXT, 0), HONORED(NULL, "only describes the port")},
    {IS("protocol", TEXT, 0)},
    {IS("published", SCALAR, 0), HONORED(NULL, "without it, the port is not published")},
    {IS("target", INTEGER, REQUIRED)},
    {.name = NULL},
};

static const struct spec_field provider[] = {
    {IS("options", SCALAR, NAMED | SINGLE)},
    {IS("type", TEXT, REQUIRED)},
    {.name = NULL},
};

const struct spec_field spec_ulimit[] = {
    {IS("hard", INTEGER, REQUIRED)},
    {IS("soft", INTEGER, REQUIRED)},
    {.name = NULL},
};

static const struct spec_field bind_options[] = {
    {IS("create_host_path", BOOLEAN, OPT_OUT)},
    {IS("propagation", TEXT, 0), HONORED(NULL, "`mountPropagation`")},
    {IS("recursive", TEXT, 0), .choices = "enabled|disabled|writable|readonly",
     WARNED("mounts below the source are included, and keep their own mode")},
    {IS("selinux", TEXT, 0), .choices = "z|Z", HARMLESS("SELinux labels are not set")},
    {.name = NULL},
};

static const struct spec_field image_options[] = {
    {IS("subpath", TEXT, 0)},
    {.name = NULL},
};

static const struct spec_field tmpfs_options[] = {
    {IS("mode", INTEGER, 0), WARNED("everybody can write to a tmpfs")},
    {IS("size", BYTES, 0)},
    {.name = NULL},
};

static const struct spec_field volume_options[] = {
    {IS("labels", PAIRS, 0), HARMLESS("set them in the top-level `volumes` section")},
    {IS("nocopy", BOOLEAN, 0)},
    {IS("subpath", TEXT, 0)},
    {.name = NULL},
};

static const struct spec_field mount_extension[] = {
    {IS("node", BOOLEAN, ZERO), HONORED(NULL, "whether the source of a [bind mount](compose.md#bind-mounts) is a path of the node. The default is `true` for an absolute path outside the project")},
    {.name = NULL},
};

static const struct spec_field mount[] = {
    {MAP("bind", bind_options, 0)},
    {IS("consistency", TEXT, 0), HARMLESS("it applies only to Docker Desktop")},
    {MAP("image", image_options, 0)},
    {IS("read_only", BOOLEAN, 0)},
    {IS("source", TEXT, 0)},
    {IS("target", TEXT, REQUIRED)},
    {MAP("tmpfs", tmpfs_options, 0)},
    {IS("type", TEXT, REQUIRED), .choices = "bind|volume|tmpfs|cluster|npipe|image",
     HONORED(NULL, "`cluster` and `npipe` are rejected")},
    {MAP("volume", volume_options, 0)},
    {MAP("x-shoal", mount_extension, 0), HONORED(NULL, "settings of a bind mount")},
    {.name = NULL},
};

static const struct spec_field cors[] = {
    {IS("credentials", BOOLEAN, OPT_OUT), HONORED(NULL, "`false` keeps scripts from reading responses to requests with cookies")},
    {DISTINCT("expose_headers", LIST), HONORED(NULL, "further response headers that scripts may read")},
    {DISTINCT("headers", LIST | ZERO), HONORED(NULL, "the request headers that scripts may send; [the default](ingress.md#cors) includes `Authorization` and `Content-Type`")},
    {IS("max_age", DURATION, 0), HONORED(NULL, "how long a browser may cache a preflight response")},
    {DISTINCT("methods", LIST | ZERO), HONORED(NULL, "the methods that scripts may use; the default is all common ones")},
    {DISTINCT("origins", LIST | REQUIRED), HONORED(NULL, "the origins, such as `https://app.example.com`, or `*` for all")},
    {.name = NULL},
};

static const struct spec_field ingress[] = {
    {IS("backend_protocol", TEXT, 0), .choices = "http|https|grpc|grpcs", HONORED(NULL, "what the container's port speaks: `http` (the default), `https`, `grpc` or `grpcs`")},
    {IS("canary", SCALAR, ZERO), HONORED(NULL, "the [share of another service's requests](../how-to/canary.md) that this one gets, such as `10%`")},
    {MAP("cors", cors, 0), HONORED(NULL, "lets the scripts of other sites [call the route](ingress.md#cors)")},
    {IS("host", TEXT, REQUIRED), HONORED(NULL, "the host name that every node serves")},
    {IS("issuer", TEXT, 0), HONORED(NULL, "the ACMEIssuer of the certificate")},
    {IS("keys", TEXT, ZERO), HONORED(NULL, "the group of [API keys](../how-to/openai-endpoint.md) of which requests must have one")},
    {IS("model", TEXT, 0), HONORED(NULL, "the model whose OpenAI requests the route gets; other models can share its host")},
    {IS("path", TEXT, 0), HONORED(NULL, "a path prefix; the default is `/`")},
    {DISTINCT("paths", LIST), HONORED(NULL, "with `model`, the paths to forward besides [those for inference](ingress.md#paths)")},
    {IS("port", INTEGER, 0), HONORED(NULL, "the container's port; optional if the service declares only one")},
    {IS("tls", BOOLEAN, OPT_OUT), HONORED(NULL, "`false` serves plain HTTP, as does a `.localhost` name without an issuer or a Secret")},
    {IS("tls_secret", TEXT, 0), HONORED(NULL, "an existing Secret with the certificate")},
    {IS("token", TEXT, ZERO), HONORED(NULL, "a single API key, instead of `keys`")},
    {.name = NULL},
};

static const struct spec_field autoscale[] = {
    {IS("idle", DURATION, 0), HONORED(NULL, "how long a pod stays without being needed (default: `5m`)")},
    {IS("max", INTEGER, ZERO), HONORED(NULL, "the most pods (default: 1)")},
    {IS("min", INTEGER, ZERO), HONORED(NULL, "the fewest pods; with 0, a request starts the first (default: 1)")},
    {.name = NULL},
};

static const struct spec_field source_volume[] = {
    {IS("endpoint", TEXT, 0), HONORED(NULL, "another S3 server, or a mirror of the Hub")},
    {IS("exclude", TEXT, 0), HONORED(NULL, "patterns of the files to leave out")},
    {IS("include", TEXT, 0), HONORED(NULL, "patterns of the files to download")},
    {IS("region", TEXT, 0), HONORED(NULL, "the region of the bucket")},
    {IS("secret", TEXT, 0), HONORED(NULL, "an existing Secret with credentials, such as `HF_TOKEN`")},
    {IS("sha256", TEXT, 0), HONORED(NULL, "the checksum of a single file")},
    {IS("target", TEXT, REQUIRED), HONORED(NULL, "the directory in the container")},
    {IS("url", TEXT, REQUIRED), HONORED(NULL, "an `hf://`, `s3://` or `https://` URL")},
    {IS("version", TEXT, 0), HONORED(NULL, "change it to get the current files")},
    {.name = NULL},
};

static const struct spec_field extension[] = {
    {MAP("autoscale", autoscale, 0), HONORED(serving_require_route, "an autoscaler that counts the open requests of `ingress`")},
    {IS("concurrency", INTEGER, 0), HONORED(serving_require_route, "the most requests that a pod gets at once; others wait")},
    {IS("gpu_memory", BYTES, 0), HONORED(NULL, "the memory that the service needs of a [shared GPU](../how-to/share-gpus.md); not enforced")},
    {MAP("ingress", ingress, SINGLE), .short_key = "host", .identify = identify_route,
     HONORED(ports_ingress, "one HTTP route or a list, which become Ingresses")},
    {IS("priority_class", TEXT, 0), HONORED(serving_priority, "the PriorityClass of the pods")},
    {IS("schedule", TEXT, 0), HONORED(NULL, "a CronJob with this cron schedule")},
    {MAP("source", source_volume, SINGLE), .identify = identify_target,
     HONORED(serving_sources, "one [source volume](../how-to/models.md) or a list")},
    {IS("time_zone", TEXT, 0), HONORED(NULL, "the time zone of the schedule; the default is UTC")},
    {IS("toleration_seconds", INTEGER, ZERO), HONORED(serving_toleration, "how long a pod [waits for an unreachable node](../concepts/failures.md#change-or-end-the-wait)")},
    {.name = NULL},
};

const struct spec_field spec_service[] = {
    {IS("annotations", PAIRS, 0), HONORED(service_labels, "annotations of the pods")},
    {IS("attach", BOOLEAN, ZERO), HARMLESS("use `shoal logs` to follow a service")},
    {MAP("blkio_config", block_io, 0), WARNED(NO_SUCH_LIMIT)},
    {MAP("build", spec_build, 0), .short_key = "context",
     HONORED(service_build, "`shoal up` builds the image")},
    {DISTINCT("cap_add", LIST), HONORED(container_capabilities, NULL)},
    {DISTINCT("cap_drop", LIST), HONORED(container_capabilities, NULL)},
    {IS("cgroup", TEXT, 0), .choices = "host|private", WARNED("each pod has its own cgroup")},
    {IS("cgroup_parent", TEXT, 0), HARMLESS("each pod has its own cgroup")},
    {IS("command", COMMAND, WORDS)},
    {MAP("configs", file_reference, LIST), .short_key = "source", .identify = identify_config,
     HONORED(copies_shared, NULL)},
    {IS("container_name", TEXT, 0), HONORED(NULL, "a Service of that name")},
    {IS("cpu_count", INTEGER, 0), HARMLESS(ONLY_WINDOWS "; use `cpus`")},
    {IS("cpu_percent", NUMBER, 0), HARMLESS(ONLY_WINDOWS "; use `cpus`")},
    {IS("cpu_period", INTEGER, 0)},
    {IS("cpu_quota", INTEGER, 0), HONORED(deploy_cpu_quota, "a CPU limit")},
    {IS("cpu_rt_period", INTEGER, 0), WARNED(NO_SUCH_LIMIT)},
    {IS("cpu_rt_runtime", INTEGER, 0), WARNED(NO_SUCH_LIMIT)},
    {IS("cpu_shares", INTEGER, 0), HARMLESS("use `deploy.resources.reservations.cpus`")},
    {IS("cpus", NUMBER, 0), HONORED(deploy_cpu_limit, "a CPU limit")},
    {IS("cpuset", TEXT, 0), WARNED(NO_SUCH_LIMIT)},
    {MAP("credential_spec", credentials, 0), HARMLESS(ONLY_WINDOWS)},
    {MAP("depends_on", dependency, NAMES), .expand = expand_dependency,
     HONORED(service_dependencies, "`shoal up` waits for the conditions")},
    {MAP("deploy", spec_deploy, NULLABLE)},
    {MAP("develop", develop, NULLABLE), HONORED(NULL, "see [Watching files](#watching-files)")},
    {IS("device_cgroup_rules", TEXT, SET), WARNED("list the devices under `devices`")},
    {MAP("devices", device, LIST), .expand = expand_device, .identify = identify_target,
     HONORED(devices_convert, "see [Privileges](#privileges)")},
    {DISTINCT("dns", SINGLE), WARNED(NO_ADDRESS)},
    {DISTINCT("dns_opt", LIST), HONORED(pod_dns_options, NULL)},
    {DISTINCT("dns_search", SINGLE), HONORED(pod_dns_search, NULL)},
    {IS("domainname", TEXT, 0), WARNED("pods are in the cluster's domain")},
    {IS("entrypoint", COMMAND, WORDS)},
    {MAP("env_file", env_file, SINGLE), .short_key = "path", .identify = identify_path,
     HONORED(NULL, "a Secret")},
    {IS("environment", PAIRS, NULLS),
     HONORED(container_environment, "values from variables are kept in a Secret")},
    {IS("expose", SCALAR, LIST), .identify = identify_text, HONORED(NULL, "all ports are open")},
    {MAP("extends", extends, 0), .short_key = "service"},
    {IS("external_links", TEXT, SET), WARNED("use the name of the other workload's Service")},
    {IS("extra_hosts", HOSTS, 0), .identify = identify_whole,
     HONORED(pod_extra_hosts, "`host-gateway` is the node that runs the pod")},
    {MAP("gpus", spec_device_request, SINGLE), .short_key = "count",
     HONORED(deploy_gpus, "`nvidia.com/gpu`")},
    {IS("group_add", SCALAR, SET), HONORED(pod_groups, "numeric IDs; names cause a note")},
    {MAP("healthcheck", health, 0), HONORED(container_health, "a readiness probe")},
    {IS("hostname", TEXT, 0), HONORED(pod_hostname, "also a Service of that name")},
    {IS("image", TEXT, 0)},
    {IS("init", BOOLEAN, ZERO), HONORED(pod_init, "`shareProcessNamespace`")},
    {IS("ipc", TEXT, 0), HONORED(pod_namespace, "cannot be shared with another service")},
    {IS("isolation", TEXT, 0), HARMLESS(ONLY_WINDOWS)},
    {IS("label_file", TEXT, SINGLE)},
    {IS("labels", PAIRS, 0), HONORED(service_labels, "annotations of the pods")},
    {DISTINCT("links", LIST), HONORED(NULL, "a dependency, and a Service for the alias")},
    {MAP("logging", logging, SPEC_DRIVER),
     HONORED(container_logging, "nodes keep the logs; a driver that sends them away causes a note")},
    {IS("mac_address", TEXT, 0), WARNED(NO_ADDRESS)},
    {IS("mem_limit", BYTES, 0), HONORED(deploy_memory_limit, NULL)},
    {IS("mem_reservation", BYTES, 0), HONORED(deploy_memory_request, NULL)},
    {IS("mem_swappiness", BYTES, 0), HARMLESS(NO_SUCH_LIMIT)},
    {IS("memswap_limit", BYTES, 0), HARMLESS(NO_SUCH_LIMIT)},
    {MAP("models", model, NAMES | NULLS), REJECTED("run the model server as a service")},
    {IS("network_mode", TEXT, 0), HONORED(pod_namespace, "`container:NAME` is rejected")},
    {MAP("networks", attachment, NAMES | NULLS), HONORED(NULL, "names and NetworkPolicies")},
    {IS("oom_kill_disable", BOOLEAN, 0), WARNED("the OOM killer protects the node")},
    {IS("oom_score_adj", INTEGER, 0), HARMLESS("the score follows from the memory reservation")},
    {IS("pid", TEXT, NULLABLE), HONORED(pod_namespace, "cannot be shared with another service")},
    {IS("pids_limit", INTEGER, 0), WARNED("each node sets the process limit for its pods")},
    {IS("platform", TEXT, 0), HONORED(pod_platform, "a node selector")},
    {MAP("ports", port, LIST), .expand = expand_port, .identify = identify_port,
     HONORED(ports_publish, "a LoadBalancer Service, which listens on every node")},
    {MAP("post_start", hook, LIST), HONORED(container_hook, "one hook")},
    {MAP("pre_start", init_step, LIST),
     REJECTED("use a service, and depend on it with `service_completed_successfully`")},
    {MAP("pre_stop", hook, LIST), HONORED(container_hook, "one hook")},
    {IS("privileged", BOOLEAN, 0), HONORED(container_privileged, NULL)},
    {DISTINCT("profiles", LIST)},
    {MAP("provider", provider, 0), REJECTED("providers require Docker")},
    {IS("pull_policy", TEXT, 0), HONORED(container_pull_policy, "with `always` or a period, every `shoal up` pulls")},
    {IS("pull_refresh_after", TEXT, 0), HARMLESS("images are not refreshed on a schedule")},
    {IS("read_only", BOOLEAN, 0), HONORED(container_read_only, NULL)},
    {IS("restart", TEXT, 0), HONORED(NULL, "see [Workloads](#workloads)")},
    {IS("runtime", TEXT, 0), HONORED(deploy_runtime, "`nvidia` is one GPU; others cause a note")},
    {IS("scale", INTEGER, ZERO)},
    {MAP("secrets", file_reference, LIST), .short_key = "source", .identify = identify_secret,
     HONORED(copies_shared, NULL)},
    {IS("security_opt", TEXT, SET), HONORED(container_security_options,
     "`no-new-privileges` and `seccomp=unconfined`; others cause a note")},
    {IS("shm_size", BYTES, 0), HONORED(volumes_shared_memory, NULL)},
    {IS("stdin_open", BOOLEAN, 0), HONORED(container_stdin, NULL)},
    {IS("stop_grace_period", DURATION, ZERO), HONORED(pod_grace_period, NULL)},
    {IS("stop_signal", TEXT, 0), HONORED(container_stop_signal, NULL)},
    {IS("storage_opt", PAIRS, MAP_ONLY), WARNED(NO_SUCH_LIMIT)},
    {IS("sysctls", PAIRS, 0), HONORED(pod_sysctls, "see [Privileges](#privileges)")},
    {DISTINCT("tmpfs", SINGLE), HONORED(volumes_tmpfs, "options other than `size` cause a note")},
    {IS("tty", BOOLEAN, 0), HONORED(container_terminal, NULL)},
    {IS("ulimits", INTEGER, NAMED | REPLACE), .fields = spec_ulimit,
     HONORED(container_ulimits, "see [Privileges](#privileges)")},
    {IS("use_api_socket", BOOLEAN, 0), REJECTED("nodes do not run Docker")},
    {IS("user", TEXT, 0), HONORED(container_user, "names become the annotation `shoal.dev/user`")},
    {IS("userns_mode", TEXT, 0), HARMLESS("pods use the user namespace of the host")},
    {IS("uts", TEXT, 0), WARNED("each pod has its own host name")},
    {MAP("volumes", mount, LIST), .expand = expand_volume, .identify = identify_target,
     HONORED(volumes_mount, NULL)},
    {IS("volumes_from", TEXT, SET), HONORED(volumes_inherit, "from services, not containers")},
    {IS("working_dir", TEXT, 0), HONORED(container_working_directory, NULL)},
    {MAP("x-shoal", extension, 0)},
    {.name = NULL},
};
/* clang-format on */

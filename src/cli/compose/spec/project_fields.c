/* The field table: the top level, and the resources that services share. */
#include "src/cli/compose/spec/table.h"

/* clang-format off */
static const struct spec_field external[] = {
    {IS("name", TEXT, 0)},
    {.name = NULL},
};

#define EXTERNAL IS("external", BOOLEAN, 0), .fields = external

static const struct spec_field address_pool[] = {
    {IS("aux_addresses", PAIRS, MAP_ONLY)},
    {IS("gateway", TEXT, 0)},
    {IS("ip_range", TEXT, 0)},
    {IS("subnet", TEXT, 0)},
    {.name = NULL},
};

static const struct spec_field ipam[] = {
    {MAP("config", address_pool, LIST), .identify = identify_subnet},
    {IS("driver", TEXT, 0)},
    {IS("options", PAIRS, MAP_ONLY)},
    {.name = NULL},
};

static const struct spec_field network[] = {
    {IS("attachable", BOOLEAN, 0), HARMLESS("pods outside the project join no network")},
    {IS("driver", TEXT, 0), HONORED(NULL, "`bridge` and `overlay`; others cause a note")},
    {IS("driver_opts", PAIRS, MAP_ONLY), HARMLESS("all pods are in the cluster's pod network")},
    {IS("enable_ipv4", BOOLEAN, ZERO), HARMLESS("pods always have an IPv4 address")},
    {IS("enable_ipv6", BOOLEAN, ZERO), HONORED(NULL, "`true` causes a note")},
    {EXTERNAL, HONORED(NULL, "open to the other pods of the namespace")},
    {IS("internal", BOOLEAN, 0), HONORED(NULL, "a NetworkPolicy for outgoing connections")},
    {MAP("ipam", ipam, ALWAYS), WARNED(NO_ADDRESS)},
    {IS("labels", PAIRS, 0), HARMLESS("a network is not an object")},
    {IS("name", TEXT, 0), HONORED(NULL, "only identifies the network")},
    {.name = NULL},
};

static const struct spec_field volume_extension[] = {
    {IS("failover", TEXT, 0), .choices = "manual|automatic", HONORED(NULL, "how a replica is promoted: `manual` (the default) or `automatic`")},
    {IS("failover_seconds", INTEGER, 0), HONORED(NULL, "the silence before an automatic failover, from 15 to 600 (default: 60). A longer one can lose more writes")},
    {IS("replicas", INTEGER, ZERO), HONORED(NULL, "the number of copies on other nodes (default: 0)")},
    {IS("replication_interval", TEXT, 0), HONORED(NULL, "the age that a replica should not exceed (default: `1m`)")},
    {IS("size", SCALAR, 0), HONORED(NULL, "the storage request, such as `10Gi` (default: `1Gi`)")},
    {.name = NULL},
};

static const struct spec_field volume[] = {
    {IS("driver", TEXT, 0), HONORED(NULL, "`local` and `source.shoal.dev`; others cause a note")},
    {IS("driver_opts", PAIRS, MAP_ONLY), HONORED(NULL, "NFS, tmpfs, bind mounts and sources")},
    {EXTERNAL, HONORED(NULL, "an existing PVC")},
    {IS("labels", PAIRS, 0), HONORED(NULL, "annotations of the PVC")},
    {IS("name", TEXT, 0), HONORED(NULL, "the name of the PVC")},
    {MAP("x-shoal", volume_extension, 0), HONORED(NULL, "settings of the PVC")},
    {.name = NULL},
};

#define NO_TEMPLATES "templates are not expanded; use variables"

static const struct spec_field config[] = {
    {IS("content", TEXT, 0)},
    {IS("environment", TEXT, 0)},
    {EXTERNAL, HONORED(NULL, "an existing ConfigMap, whose key is the config's name")},
    {IS("file", TEXT, 0)},
    {IS("labels", PAIRS, 0), HONORED(NULL, "annotations")},
    {IS("name", TEXT, 0)},
    {IS("template_driver", TEXT, 0), REJECTED(NO_TEMPLATES)},
    {.name = NULL},
};

#define NO_DRIVERS "secret drivers require Docker; create a Secret and declare it `external`"

static const struct spec_field secret[] = {
    {IS("driver", TEXT, 0), REJECTED(NO_DRIVERS)},
    {IS("driver_opts", PAIRS, MAP_ONLY), REJECTED(NO_DRIVERS)},
    {IS("environment", TEXT, 0)},
    {EXTERNAL, HONORED(NULL, "an existing Secret, whose key is the secret's name")},
    {IS("file", TEXT, 0)},
    {IS("labels", PAIRS, 0), HONORED(NULL, "annotations")},
    {IS("name", TEXT, 0)},
    {IS("template_driver", TEXT, 0), REJECTED(NO_TEMPLATES)},
    {.name = NULL},
};

static const struct spec_field model[] = {
    {IS("context_size", INTEGER, 0)},
    {IS("model", TEXT, REQUIRED)},
    {IS("name", TEXT, 0)},
    {IS("runtime_flags", TEXT, LIST)},
    {.name = NULL},
};

static const struct spec_field include[] = {
    {IS("env_file", TEXT, SINGLE)},
    {IS("path", TEXT, SINGLE)},
    {IS("project_directory", TEXT, 0)},
    {.name = NULL},
};

const struct spec_field spec_project[] = {
    {MAP("configs", config, NAMED), HONORED(NULL, "ConfigMaps")},
    {MAP("include", include, LIST), .short_key = "path", HONORED(NULL, "local files only")},
    {MAP("models", model, NAMED), REJECTED("run the model server as a service")},
    {IS("name", TEXT, 0), HONORED(NULL, "the label `" COMPOSE_LABEL_PROJECT "`")},
    {MAP("networks", network, NAMED | NULLS), HONORED(NULL, "NetworkPolicies")},
    {MAP("secrets", secret, NAMED), HONORED(NULL, "Secrets")},
    {MAP("services", spec_service, NAMED | ALWAYS | ZERO), HONORED(NULL, "workloads and Services")},
    {IS("version", TEXT, 0), HARMLESS("it is obsolete")},
    {MAP("volumes", volume, NAMED | NULLS), HONORED(NULL, "PersistentVolumeClaims")},
    {.name = NULL},
};
/* clang-format on */

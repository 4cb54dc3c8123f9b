/* Schema of core/v1 Probe, Lifecycle and their actions. */
#include "base/podrules.h"
#include "schema.h"

#define INT32_TOP 2147483647

static const char *const schemes[] = {"HTTP", "HTTPS", NULL};

static const struct spec_schema_field exec_action[] = {
    {.name = "command",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .items_max = POD_ARGUMENTS_MAX,
     .required = true,
     .bytes_max = POD_ARGUMENT_BYTES_MAX},
};

static const struct spec_schema_object schema_exec = {"ExecAction", exec_action,
                                                      SPEC_COUNT(exec_action), spec_check_exec};

static const struct spec_schema_field http_header[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_HEADER_NAME, .required = true},
    {.name = "value", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_HEADER_VALUE},
};

static const struct spec_schema_object schema_http_header = {"HTTPHeader", http_header,
                                                             SPEC_COUNT(http_header), NULL};

static const struct spec_schema_field http_get[] = {
    {.name = "path", .type = SPEC_TYPE_STRING, .fallback = "/"},
    {.name = "port", .type = SPEC_TYPE_INT_OR_STRING, .format = SPEC_FORMAT_PORT, .required = true},
    {.name = "host", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_IP},
    {.name = "scheme", .type = SPEC_TYPE_STRING, .values = schemes, .fallback = "HTTP"},
    {.name = "httpHeaders",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_http_header,
     .items_max = POD_HEADERS_MAX},
    {.name = "protocol",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_REFUSED,
     .reason = "probes always use HTTP/1.1"},
};

static const struct spec_schema_object schema_http_get = {"HTTPGetAction", http_get,
                                                          SPEC_COUNT(http_get), NULL};

static const struct spec_schema_field tcp_socket[] = {
    {.name = "port", .type = SPEC_TYPE_INT_OR_STRING, .format = SPEC_FORMAT_PORT, .required = true},
    {.name = "host", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_IP},
};

static const struct spec_schema_object schema_tcp_socket = {"TCPSocketAction", tcp_socket,
                                                            SPEC_COUNT(tcp_socket), NULL};

static const struct spec_schema_field grpc[] = {
    {.name = "port", .type = SPEC_TYPE_INT, .min = 1, .max = 65535, .required = true},
    {.name = "service", .type = SPEC_TYPE_STRING},
    {.name = "mode",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_REFUSED,
     .reason = "gRPC probes do not use TLS"},
};

static const struct spec_schema_object schema_grpc = {"GRPCAction", grpc, SPEC_COUNT(grpc),
                                                      spec_check_grpc};

static const struct spec_schema_field probe[] = {
    {.name = "exec", .type = SPEC_TYPE_OBJECT, .object = &schema_exec},
    {.name = "httpGet", .type = SPEC_TYPE_OBJECT, .object = &schema_http_get},
    {.name = "tcpSocket", .type = SPEC_TYPE_OBJECT, .object = &schema_tcp_socket},
    {.name = "grpc", .type = SPEC_TYPE_OBJECT, .object = &schema_grpc},
    {.name = "initialDelaySeconds", .type = SPEC_TYPE_INT, .min = 0, .max = INT32_TOP},
    {.name = "timeoutSeconds", .type = SPEC_TYPE_INT, .min = 0, .max = INT32_TOP, .fallback = "1"},
    {.name = "periodSeconds", .type = SPEC_TYPE_INT, .min = 0, .max = INT32_TOP, .fallback = "10"},
    {.name = "successThreshold",
     .type = SPEC_TYPE_INT,
     .min = 0,
     .max = INT32_TOP,
     .fallback = "1"},
    {.name = "failureThreshold",
     .type = SPEC_TYPE_INT,
     .min = 0,
     .max = INT32_TOP,
     .fallback = "3"},
    {.name = "terminationGracePeriodSeconds", .type = SPEC_TYPE_INT, .min = 1, .max = INT32_TOP},
};

const struct spec_schema_object spec_schema_probe = {"Probe", probe, SPEC_COUNT(probe),
                                                     spec_check_probe};
const struct spec_schema_object spec_schema_liveness_probe = {"Probe", probe, SPEC_COUNT(probe),
                                                              spec_check_liveness_probe};

/* --- hooks --- */

static const struct spec_schema_field sleep_action[] = {
    {.name = "seconds",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = INT32_TOP,
     .required = true},
};

static const struct spec_schema_object schema_sleep = {"SleepAction", sleep_action,
                                                       SPEC_COUNT(sleep_action), NULL};

static const struct spec_schema_field hook[] = {
    {.name = "exec", .type = SPEC_TYPE_OBJECT, .object = &schema_exec},
    {.name = "httpGet", .type = SPEC_TYPE_OBJECT, .object = &schema_http_get},
    {.name = "tcpSocket",
     .support = SPEC_REFUSED,
     .reason = "Kubernetes does not implement TCP hooks either; use exec or httpGet"},
    {.name = "sleep", .type = SPEC_TYPE_OBJECT, .object = &schema_sleep},
};

static const struct spec_schema_object schema_hook = {"LifecycleHandler", hook, SPEC_COUNT(hook),
                                                      spec_check_hook};

/* The signals commonly used to stop programs. `image_stop_signal` must recognize each of them. */
static const char *const stop_signals[] = {"SIGTERM", "SIGINT",  "SIGQUIT",    "SIGHUP",
                                           "SIGKILL", "SIGUSR1", "SIGUSR2",    "SIGWINCH",
                                           "SIGABRT", "SIGPWR",  "SIGRTMIN+3", NULL};

static const struct spec_schema_field lifecycle[] = {
    {.name = "postStart", .type = SPEC_TYPE_OBJECT, .object = &schema_hook},
    {.name = "preStop", .type = SPEC_TYPE_OBJECT, .object = &schema_hook},
    {.name = "stopSignal", .type = SPEC_TYPE_STRING, .values = stop_signals},
};

const struct spec_schema_object spec_schema_lifecycle = {"Lifecycle", lifecycle,
                                                         SPEC_COUNT(lifecycle), NULL};

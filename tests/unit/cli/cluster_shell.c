/* Runs command lines against the cluster. Virtual time passes whenever the client waits. */
#include <regex.h>
#include <stdarg.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/cli/cluster.h"
#include "tests/unit/cli/fake.h"

#define WORDS_MAX 32

struct client;
void __wrap_client_sleep(struct client *client, uint32_t duration_ms);
uint64_t __wrap_client_now_ms(struct client *client);

void (*shoal_meanwhile)(void);

void __wrap_client_sleep(struct client *client, uint32_t duration_ms)
{
    void (*const meanwhile)(void) = shoal_meanwhile;
    shoal_meanwhile = NULL;
    if (meanwhile != NULL)
        meanwhile();
    cluster_run(duration_ms);
}

uint64_t __wrap_client_now_ms(struct client *client)
{
    return cluster_boot_ms;
}

/* ---- The transport */

static int server_node;

struct stream {
    uv_idle_t idle;
    struct cli_stream_callbacks callbacks;
    struct rig_connection connection;
};

static void on_idle_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

static void stream_close(void *handle)
{
    struct stream *stream = handle;
    rig_hang_up(&stream->connection);
    uv_close((uv_handle_t *)&stream->idle, on_idle_closed);
}

static void on_idle(uv_idle_t *idle)
{
    struct stream *stream = idle->data;
    buf_auto_t output = stream->connection.output;
    stream->connection.output = BUF_INIT;
    if (output.size_bytes > 0) {
        stream->callbacks.on_data(stream->callbacks.context, bytes_of_buf(&output));
    } else if (stream->connection.close_asked || stream->connection.aborted) {
        stream_close(stream);
        stream->callbacks.on_closed(stream->callbacks.context, NULL);
    } else {
        cluster_run(1);
    }
}

static int stream_open(void *loop, const struct cli_stream_callbacks *callbacks, void **ret_stream,
                       struct error *error)
{
    struct stream *stream = MEM_NEW(struct stream);
    stream->callbacks = *callbacks;
    rig_connect_as(&nodes[server_node].rig, &stream->connection, RIG_LOCAL);
    ck_assert_int_eq(uv_idle_init(loop, &stream->idle), 0);
    *ret_stream = stream->idle.data = stream;
    return uv_idle_start(&stream->idle, on_idle);
}

static void stream_write(void *stream, struct bytes data)
{
    cluster_put(&((struct stream *)stream)->connection, data);
}

static bool stream_is_writable(void *stream)
{
    return true;
}

static void transport_fini(void *loop)
{
}

static int transport_init(uv_loop_t *loop, const struct cli_server *server,
                          struct cli_transport *ret_transport, struct error *error)
{
    *ret_transport = (struct cli_transport){.context = loop,
                                            .open = stream_open,
                                            .write = stream_write,
                                            .is_writable = stream_is_writable,
                                            .close = stream_close,
                                            .fini = transport_fini};
    return 0;
}

/* ---- Commands */

const char *shoal_exits(int code, int node, const char *input, const char *format, ...)
{
    static struct buf output;
    char line[1024], *rest = line;
    const char *words[WORDS_MAX + 1] = {NULL};
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    for (size_t i = 0; i < WORDS_MAX; i++)
        words[i] = strsep(&rest, " ");
    server_node = node;
    fake_input = input;
    fake_program.transport_factory = transport_init;
    struct fake_run run = fake_run_list(NULL, 0, words);
    buf_clear(&output);
    buf_printf(&output, "%s%s", run.out, run.err);
    ck_assert_msg(run.code == code, "`%s` on n%d exits with %d:\n%.3000s", format, node, run.code,
                  buf_text(&output));
    fake_run_fini(&run);
    return buf_text(&output);
}

int ready_pods(int via, const char *app, int on)
{
    json_auto_t *list = json_loads(SHOAL(via, "get pods -A -o json"), 0, NULL);
    int count = 0;
    ck_assert_ptr_nonnull(list);
    JSON_ARRAY_FOREACH (pod, json_object_get(list, "items")) {
        const json_t *ready = field_find(field_at(pod, "status.conditions"), "type", "Ready");
        count += string_equal(field_text(ready, "status"), "True") &&
                 field_at(pod, "metadata.deletionTimestamp") == NULL &&
                 (app == NULL || string_equal(field_text(pod, "metadata.labels.app"), app)) &&
                 (on == 0 || string_equal(field_text(pod, "spec.nodeName"), nodes[on].rig.name));
    }
    return count;
}

bool text_matches(const char *text, const char *regex)
{
    regex_t compiled;
    ck_assert_int_eq(regcomp(&compiled, regex, REG_EXTENDED | REG_NOSUB), 0);
    const bool matches = regexec(&compiled, text, 0, NULL, 0) == 0;
    regfree(&compiled);
    return matches;
}

static const char *or_else(const char *text, const char *fallback)
{
    return text != NULL ? text : fallback;
}

const char *workload_manifest(struct workload workload)
{
    static struct buf text;
    const char *kind = or_else(workload.kind, "Deployment"), *name = or_else(workload.name, "web");
    buf_clear(&text);
    buf_printf(&text, "{apiVersion: apps/v1, kind: %s, metadata: {%s name: %s}, spec: {%s ", kind,
               or_else(workload.metadata, ""), name, or_else(workload.spec, ""));
    if (!string_equal(kind, "DaemonSet"))
        buf_printf(&text, "replicas: %d, ", workload.replicas);
    buf_printf(&text,
               "selector: {matchLabels: {app: %s}}, template: {metadata: {labels: {app: %s}}, "
               "spec: {%s containers: [{name: main, image: '%s', ports: [{containerPort: 8080}], "
               "resources: {requests: {cpu: %s}}}]}}}}",
               name, name, or_else(workload.pod, ""), or_else(workload.image, "web:1"),
               or_else(workload.cpu, "10m"));
    return buf_text(&text);
}

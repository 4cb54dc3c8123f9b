#include "src/cli/objects/create_data.h"

#include <string.h>

#include "base/base64.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"

#define FILE_BYTES_MAX                                                                             \
    ((size_t)1 << 20) /* Maximum file size: Kubernetes' limit for a ConfigMap.                     \
                       */
#define DOCKER_HUB "https://index.docker.io/v1/"

/* Adds one entry. Secret values go into `data` as base64, and non-UTF-8 ConfigMap values into
 * `binaryData`. */
static void put_entry(json_t *object, bool secret, const char *key, struct bytes value)
{
    json_t *text = secret ? NULL : json_stringn((const char *)value.data, value.size_bytes);
    const char *member = secret || text != NULL ? "data" : "binaryData";
    json_t *map = json_object_get(object, member);
    if (map == NULL) {
        map = json_object();
        json_object_set_new(object, member, map);
    }
    if (text == NULL) {
        buf_auto_t encoded = BUF_INIT;
        base64_encode(value, &encoded);
        text = json_string(buf_text(&encoded));
    }
    json_object_set_new(map, key, text);
}

/* Adds the entries from --from-literal and --from-file. */
static int put_given(const struct cli_arguments *arguments, json_t *object, bool secret,
                     struct error *error)
{
    for (size_t i = 0; i < cli_values_count(arguments, "from-literal"); i++) {
        const char *given = cli_value_at(arguments, "from-literal", i);
        const char *equals = strchr(given, '=');
        if (equals == NULL || equals == given)
            return error_set(error, ERROR_INVALID, "--from-literal must be KEY=TEXT, not '%.100s'",
                             given);
        MEM_AUTO char *key = mem_strndup(given, (size_t)(equals - given));
        put_entry(object, secret, key,
                  (struct bytes){(const uint8_t *)equals + 1, strlen(equals + 1)});
    }
    for (size_t i = 0; i < cli_values_count(arguments, "from-file"); i++) {
        const char *given = cli_value_at(arguments, "from-file", i);
        const char *equals = strchr(given, '='), *path = equals != NULL ? equals + 1 : given;
        const char *slash = strrchr(path, '/');
        buf_auto_t text = BUF_INIT;
        MEM_AUTO char *key = equals != NULL ? mem_strndup(given, (size_t)(equals - given))
                                            : mem_strdup(slash != NULL ? slash + 1 : path);
        int result = file_read(AT_FDCWD, path, 0, FILE_BYTES_MAX, &text, error);
        if (result == 0)
            put_entry(object, secret, key, bytes_of_buf(&text));
        if (result < 0)
            return -1;
    }
    return 0;
}

int create_configmap_entries(const struct cli_arguments *arguments, json_t *object,
                             struct error *error)
{
    return put_given(arguments, object, false, error);
}

static int put_file(const struct cli_arguments *arguments, const char *option, const char *key,
                    json_t *object, struct error *error)
{
    const char *path = cli_value(arguments, option);
    buf_auto_t text = BUF_INIT;
    if (path == NULL)
        return error_set(error, ERROR_INVALID, "--cert FILE and --key FILE are required");
    int result = file_read(AT_FDCWD, path, 0, FILE_BYTES_MAX, &text, error);
    if (result == 0)
        put_entry(object, true, key, bytes_of_buf(&text));
    return result;
}

static int put_tls(const struct cli_arguments *arguments, json_t *object, struct error *error)
{
    json_object_set_new(object, "type", json_string("kubernetes.io/tls"));
    if (put_file(arguments, "cert", "tls.crt", object, error) < 0)
        return -1;
    return put_file(arguments, "key", "tls.key", object, error);
}

/* Adds registry credentials in the format of ~/.docker/config.json. */
static int put_login(const struct cli_arguments *arguments, json_t *object, struct error *error)
{
    const char *server = cli_value(arguments, "docker-server");
    const char *name = cli_value(arguments, "docker-username");
    const char *password = cli_value(arguments, "docker-password");
    buf_auto_t pair = BUF_INIT, encoded = BUF_INIT;
    if (name == NULL || password == NULL)
        return error_set(error, ERROR_INVALID,
                         "--docker-username NAME and --docker-password TEXT are required");
    buf_printf(&pair, "%s:%s", name, password);
    base64_encode(bytes_of_buf(&pair), &encoded);
    json_auto_t *config =
        json_pack("{s:{s:{s:s, s:s, s:s}}}", "auths", server != NULL ? server : DOCKER_HUB,
                  "username", name, "password", password, "auth", buf_text(&encoded));
    if (config == NULL)
        return error_set(error, ERROR_INVALID,
                         "the server, username or password is not valid UTF-8");
    MEM_AUTO char *text = json_dump_text(config, JSON_COMPACT);
    json_object_set_new(object, "type", json_string("kubernetes.io/dockerconfigjson"));
    put_entry(object, true, ".dockerconfigjson", bytes_of_string(text));
    return 0;
}

int create_secret_entries(const struct cli_arguments *arguments, json_t *object,
                          struct error *error)
{
    const char *type = cli_operands_count(arguments) > 2 ? cli_operand(arguments, 1) : "generic";
    if (string_equal(type, "generic"))
        return put_given(arguments, object, true, error);
    if (string_equal(type, "tls"))
        return put_tls(arguments, object, error);
    if (string_equal(type, "docker-registry"))
        return put_login(arguments, object, error);
    return error_set(error, ERROR_INVALID,
                     "the secret type must be generic, tls or docker-registry, not '%.60s'", type);
}

/* Reads the arguments, labels and secrets of a build. */
#include "src/features/builds/cli/args_labels_secrets.h"

#include <fcntl.h>
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"

/* Adds "NAME=VALUE". For a bare NAME, uses `preset`, or adds nothing if that is NULL. */
static int add_pair(json_t *pairs, const char *option, const char *text, const char *preset,
                    struct error *error)
{
    size_t length = strcspn(text, "=");
    const char *value = text[length] == '=' ? text + length + 1 : preset;
    if (length == 0)
        return error_set(error, ERROR_INVALID, "%s must be NAME=VALUE", option);
    if (value != NULL && json_object_setn_new(pairs, text, length, json_string(value)) < 0)
        return error_set(error, ERROR_INVALID, "%s %.*s: not valid UTF-8", option, (int)length,
                         text);
    return 0;
}

struct secret_option {
    const char *id, *type, *source, *variable;
};

/* Parses "id=ID[,type=file|env][,src=FILE][,env=NAME]". The fields point into `text`. */
static int parse_secret(char *text, struct secret_option *secret, struct error *error)
{
    for (char *field = NULL; (field = strsep(&text, ",")) != NULL;) {
        const char *value = field + strcspn(field, "=") + 1;
        if (string_has_prefix(field, "id="))
            secret->id = value;
        else if (STRING_IS_ONE_OF(field, "type=file", "type=env"))
            secret->type = value;
        else if (string_has_prefix(field, "src=") || string_has_prefix(field, "source="))
            secret->source = value;
        else if (string_has_prefix(field, "env="))
            secret->variable = value;
        else
            secret->id = text = NULL;
    }
    return secret->id != NULL && secret->id[0] != '\0'
               ? 0
               : error_set(error, ERROR_INVALID,
                           "--secret must be id=ID,src=FILE or id=ID,env=VARIABLE");
}

/* Without a source, the ID names a variable if one is set, and otherwise a file, as in Docker. */
static int read_secret(const struct cli *cli, const struct secret_option *secret,
                       struct buf *contents, struct error *error)
{
    const char *name = secret->variable != NULL ? secret->variable
                       : secret->source != NULL ? secret->source
                                                : secret->id;
    const char *value = cli->io.environment(name);
    bool is_variable = secret->variable != NULL ||
                       (secret->type != NULL ? string_equal(secret->type, "env")
                                             : secret->source == NULL && value != NULL);
    if (!is_variable)
        return file_read(AT_FDCWD, name, 0, BUILD_SECRET_BYTES_MAX, contents, error);
    if (value == NULL)
        return error_set(error, ERROR_NOT_FOUND, "the variable %s is not set", name);
    buf_append_text(contents, value);
    return 0;
}

static json_t *base64_of(const struct buf *contents)
{
    buf_auto_t text = BUF_INIT;
    base64_encode(bytes_of_buf(contents), &text);
    return json_string(buf_text(&text));
}

static int add_secret(const struct cli *cli, json_t *secrets, const char *option,
                      struct error *error)
{
    struct secret_option secret = {.id = NULL};
    buf_auto_t contents = BUF_INIT;
    MEM_AUTO char *text = mem_strdup(option);
    int result = parse_secret(text, &secret, error);
    if (result == 0 && read_secret(cli, &secret, &contents, error) < 0)
        result = error_prefix(error, "--secret id=%s", secret.id);
    if (result == 0 && json_object_set_new(secrets, secret.id, base64_of(&contents)) < 0)
        result = error_set(error, ERROR_INVALID, "--secret: the ID is not valid UTF-8");
    return result;
}

json_t *build_inputs_read(const struct cli *cli, const struct build_request *request,
                          struct error *error)
{
    json_t *inputs = json_pack("{s:{}, s:{}, s:{}}", "arguments", "labels", "secrets");
    int result = 0;
    for (size_t i = 0; result == 0 && i < request->arguments_count; i++)
        result = add_pair(json_object_get(inputs, "arguments"), "--build-arg",
                          request->arguments[i], cli->io.environment(request->arguments[i]), error);
    for (size_t i = 0; result == 0 && i < request->labels_count; i++)
        result =
            add_pair(json_object_get(inputs, "labels"), "--label", request->labels[i], "", error);
    for (size_t i = 0; result == 0 && i < request->secrets_count; i++)
        result = add_secret(cli, json_object_get(inputs, "secrets"), request->secrets[i], error);
    if (result == 0)
        return inputs;
    json_decref(inputs);
    return NULL;
}

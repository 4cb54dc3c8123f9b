#include "src/cli/client/patch.h"

#include <string.h>

#include "base/text.h"
#include "src/cli/output/output.h"

/* Returns true for an operand such as "a=b" or "a-". Object names cannot have these forms. */
static bool is_change(const char *operand)
{
    size_t length = strlen(operand);
    return strchr(operand, '=') != NULL || (length > 1 && operand[length - 1] == '-');
}

int patch_parse(struct cli *cli, const struct cli_arguments *arguments,
                struct resources *ret_resources, struct patch_changes *ret_changes,
                struct error *error)
{
    struct cli_arguments objects = *arguments;
    while (objects.operands_count > 0 && is_change(objects.operands[objects.operands_count - 1]))
        objects.operands_count--;
    *ret_changes = (struct patch_changes){
        .items = arguments->operands + objects.operands_count,
        .count = arguments->operands_count - objects.operands_count,
    };
    if (resources_resolve(cli, &objects, ret_resources, error) < 0)
        return -1;
    if (ret_resources->items[0].name == NULL)
        return error_set(error, ERROR_INVALID,
                         "specify the object to change, as KIND NAME or KIND/NAME");
    return 0;
}

static int patch_one(struct cli *cli, struct client *client, const struct client_request *request,
                     const char *title, const char *done, struct error *error)
{
    struct client_response response;
    if (client_request(client, request, &response, error) < 0)
        return -1;
    int result = client_response_check(&response, error);
    for (size_t i = 0; i < response.warnings_count; i++)
        output_warning(cli, response.warnings[i]);
    bool same = string_equal(response.result, "unchanged");
    if (result == 0)
        fprintf(cli->io.out, "%s %s%s\n", title, done, same ? " (unchanged)" : "");
    client_response_fini(&response);
    return result;
}

int patch_all_as(struct cli *cli, const struct cli_arguments *arguments, const char *manager,
                 const struct resources *resources, const char *subresource,
                 const char *content_type, json_t *patch, const char *done)
{
    struct client *client = NULL;
    struct error error = ERROR_INIT;
    int code = CLI_OK;
    if (cli_connect(cli, arguments, &client, &error) < 0)
        code = cli_fail(cli, &error);
    for (size_t i = 0; client != NULL && i < resources->count; i++) {
        const struct resource *resource = &resources->items[i];
        buf_auto_t path = BUF_INIT, title = BUF_INIT;
        resource_title(resource->kind, resource->name, &title);
        resource_path(resource->kind,
                      resource->kind->namespaced ? resource_namespace(arguments) : NULL,
                      resource->name, &path);
        if (subresource != NULL)
            buf_printf(&path, "/%s", subresource);
        buf_append_text(&path, "?fieldValidation=Strict");
        if (manager != NULL)
            buf_printf(&path, "&fieldManager=%s", manager);
        const struct client_request request = {
            .method = "PATCH",
            .path = buf_text(&path),
            .content_type = content_type,
            .json = patch,
        };
        if (patch_one(cli, client, &request, buf_text(&title), done, &error) < 0) {
            error_prefix(&error, "%s", buf_text(&title));
            code = cli_fail(cli, &error);
        }
    }
    json_decref(patch);
    return code;
}

int patch_all(struct cli *cli, const struct cli_arguments *arguments,
              const struct resources *resources, const char *subresource, const char *content_type,
              json_t *patch, const char *done)
{
    return patch_all_as(cli, arguments, NULL, resources, subresource, content_type, patch, done);
}

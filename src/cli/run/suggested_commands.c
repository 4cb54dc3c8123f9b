#include "src/cli/run/suggested_commands.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/cli/objects/convert.h"

#define SHELL_SAFE_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789%+,-./:=@_"

void advice_add_word(struct buf *line, const char *word)
{
    const bool is_plain = word[0] != '\0' && word[strspn(word, SHELL_SAFE_CHARS)] == '\0';
    buf_append_text(line, line->size_bytes > 0 ? " " : "");
    buf_append_text(line, is_plain ? "" : "'");
    for (; *word != '\0'; word++)
        buf_append(line, *word == '\'' ? "'\\''" : word, *word == '\'' ? 4 : 1);
    buf_append_text(line, is_plain ? "" : "'");
}

void advice_add_option(struct buf *line, const char *option, const char *value)
{
    if (value == NULL)
        return;
    advice_add_word(line, option);
    advice_add_word(line, value);
}

void advice_add_scope(struct buf *line, const struct cli_arguments *arguments,
                      const char *namespace_name)
{
    advice_add_option(line, "--kubeconfig", cli_value(arguments, "kubeconfig"));
    advice_add_option(line, "--context", cli_value(arguments, "context"));
    advice_add_option(line, "--server", cli_value(arguments, "server"));
    advice_add_option(line, "-n", namespace_name);
}

const char *advice_command(struct cli *cli, const struct cli_arguments *arguments,
                           const char *command, const char *namespace_name)
{
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "shoal %s", command);
    advice_add_scope(&line, arguments, namespace_name);
    return cli_keep(cli, "%s", buf_text(&line));
}

const char *advice_project_command(struct cli *cli, const struct cli_arguments *arguments,
                                   const char *command, const char *profile,
                                   const char *namespace_name)
{
    struct convert_storage storage;
    const struct compose_options project = convert_options(cli, arguments, &storage);
    buf_auto_t options = BUF_INIT;
    for (size_t i = 0; i < project.files.count; i++)
        advice_add_option(&options, "-f", project.files.items[i]);
    for (size_t i = 0; i < project.env_files.count; i++)
        advice_add_option(&options, "--env-file", project.env_files.items[i]);
    advice_add_option(&options, "-p", project.project_name);
    advice_add_option(&options, "--project-directory", project.project_directory);
    advice_add_option(&options, "--profile", profile);
    if (options.size_bytes > 0)
        command = cli_keep(cli, "compose %s %s", buf_text(&options), command);
    return advice_command(cli, arguments, command, namespace_name);
}

const char *advice_short_path(const char *path)
{
    MEM_AUTO char *here = realpath(".", NULL);
    if (here == NULL || !string_has_prefix(path, here) || strcspn(path + strlen(here), "/") > 0)
        return path;
    path += strlen(here) + strspn(path + strlen(here), "/");
    return path[0] != '\0' ? path : ".";
}

#include "src/cli/project/binds/ignored.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/project.h"
#include "os/service_files.h"

bool ignored_has_file(const char *top, struct gitignore **rules, const char *path)
{
    MEM_AUTO char *real = realpath(top, NULL);
    if (real == NULL || !string_has_prefix(path, real) || path[strlen(real)] != '/')
        return false;
    if (*rules == NULL)
        *rules = gitignore_new(real, &ERROR_INIT);
    return *rules != NULL &&
           gitignore_check_file(*rules, path + strlen(real) + 1, &ERROR_INIT) == 1;
}

bool ignored_has_all(const char *top, const char *source)
{
    MEM_AUTO char *real = realpath(source, NULL);
    json_auto_t *paths = json_pack("[s*]", real);
    struct gitignore *ignore = NULL;
    size_t ignored_count = 0, i = 0;
    for (; i < json_array_size(paths) && i < COMPOSE_UPLOAD_FILES_MAX; i++) {
        const char *path = json_text(json_array_get(paths, i));
        struct stat status;
        DIR *directory =
            lstat(path, &status) == 0 && S_ISDIR(status.st_mode) ? opendir(path) : NULL;
        if (directory != NULL) {
            for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
                if (!STRING_IS_ONE_OF(entry->d_name, ".", "..", "__pycache__") &&
                    !service_files_is_placeholder(entry->d_name))
                    json_array_append_new(paths, json_sprintf("%s/%s", path, entry->d_name));
            closedir(directory);
        } else if (ignored_has_file(top, &ignore, path)) {
            ignored_count++;
        } else {
            break;
        }
    }
    gitignore_free(ignore);
    return i == json_array_size(paths) && ignored_count > 0;
}

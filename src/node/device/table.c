#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/architecture.h"
#include "base/assert.h"
#include "base/memory.h"
#include "internal.h"

#define PROBLEMS_BYTES_MAX 4096

const char *device_copy_string(struct device_table *table, const char *text)
{
    return (const char *)arena_copy(&table->arena, text, strlen(text)).data;
}

struct device_kind *device_kind_add(struct device_table *table, const char *name)
{
    for (size_t i = 0; i < table->kinds_count; i++)
        if (strcmp(table->kinds[i].name, name) == 0)
            return &table->kinds[i];
    if (table->kinds_count == DEVICE_KINDS_MAX)
        return NULL;
    struct device_kind *kind = &table->kinds[table->kinds_count++];
    *kind = (struct device_kind){.name = device_copy_string(table, name)};
    return kind;
}

struct device *device_add(struct device_table *table, struct device_kind *kind, const char *name)
{
    ASSERT(kind->count < DEVICE_ITEMS_MAX);
    MEM_GROW(kind->items, kind->count, kind->capacity);
    struct device *device = &kind->items[kind->count++];
    *device = (struct device){.name = device_copy_string(table, name)};
    device->listed_name = device->name;
    return device;
}

/* Returns true if a device already has the maximum number of `what`. Reports the problem once. */
static bool is_full(struct device_table *table, size_t count, const char *what)
{
    char line[128];
    if (count < DEVICE_EDITS_MAX)
        return false;
    (void)snprintf(line, sizeof(line), "only the first %d %s of a device are used\n",
                   DEVICE_EDITS_MAX, what);
    if (strstr(buf_text(&table->problems), line) == NULL)
        buf_append_text(&table->problems, line);
    return true;
}

void device_edits_node(struct device_table *table, struct device_edits *edits,
                       const struct device_node *node)
{
    for (size_t i = 0; i < edits->nodes_count; i++)
        if (strcmp(edits->nodes[i].path, node->path) == 0)
            return;
    if (is_full(table, edits->nodes_count, "device files"))
        return;
    MEM_GROW(edits->nodes, edits->nodes_count, edits->nodes_capacity);
    edits->nodes[edits->nodes_count] = *node;
    edits->nodes[edits->nodes_count++].path = device_copy_string(table, node->path);
}

void device_edits_file(struct device_table *table, struct device_edits *edits,
                       const struct device_file *file)
{
    for (size_t i = 0; i < edits->files_count; i++)
        if (strcmp(edits->files[i].target, file->target) == 0)
            return;
    if (is_full(table, edits->files_count, "mounts"))
        return;
    MEM_GROW(edits->files, edits->files_count, edits->files_capacity);
    struct device_file *added = &edits->files[edits->files_count++];
    *added = *file;
    added->source = device_copy_string(table, file->source);
    added->target = device_copy_string(table, file->target);
}

void device_edits_variable(struct device_table *table, struct device_edits *edits, const char *name,
                           const char *value)
{
    if (is_full(table, edits->variables_count, "environment variables"))
        return;
    MEM_GROW(edits->variables, edits->variables_count, edits->variables_capacity);
    edits->variables[edits->variables_count++] = (struct device_variable){
        .name = device_copy_string(table, name), .value = device_copy_string(table, value)};
}

bool device_edits_library(struct device_table *table, struct device_edits *edits, const char *root,
                          const char *dir, const char *stem)
{
    char path[DEVICE_PATH_BYTES_MAX], source[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s%s", root, dir);
    DIR *listing = opendir(path);
    struct dirent *entry = NULL;
    size_t stem_chars = strlen(stem);
    bool found = false;
    while (listing != NULL && (entry = readdir(listing)) != NULL) {
        if (strncmp(entry->d_name, stem, stem_chars) != 0 ||
            strncmp(entry->d_name + stem_chars, ".so", 3) != 0)
            continue;
        (void)snprintf(path, sizeof(path), "%s%s/%s", root, dir, entry->d_name);
        if (realpath(path, source) == NULL) /* Skip dangling links. */
            continue;
        device_edits_file(
            table, edits,
            &(struct device_file){.source = source, .target = entry->d_name, .library = true});
        found = true;
    }
    if (listing != NULL)
        (void)closedir(listing);
    return found;
}

static void edits_fini(struct device_edits *edits)
{
    mem_free(edits->nodes);
    mem_free(edits->files);
    mem_free(edits->variables);
}

void device_table_find(const char *root, struct device_table *ret_table)
{
    *ret_table = (struct device_table){.kinds_count = 0};
    arena_init(&ret_table->arena, 0);
    buf_init(&ret_table->problems, PROBLEMS_BYTES_MAX);
    device_find_nvidia(ret_table, root);
    device_find_cdi(ret_table, root);
}

void device_table_fini(struct device_table *table)
{
    for (size_t i = 0; i < table->kinds_count; i++) {
        struct device_kind *kind = &table->kinds[i];
        for (size_t j = 0; j < kind->count; j++)
            edits_fini(&kind->items[j].edits);
        edits_fini(&kind->common);
        mem_free(kind->items);
    }
    table->kinds_count = 0;
    buf_fini(&table->problems);
    arena_fini(&table->arena);
}

const struct device_kind *device_table_get(const struct device_table *table, const char *name)
{
    for (size_t i = 0; i < table->kinds_count; i++)
        if (strcmp(table->kinds[i].name, name) == 0)
            return &table->kinds[i];
    return NULL;
}

const char *device_library_dir(const char *const *layers, size_t count)
{
    char path[DEVICE_PATH_BYTES_MAX];
    struct stat status;
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(path, sizeof(path), "%s%s", layers[i], ARCHITECTURE_LIBRARIES);
        if (stat(path, &status) == 0 && S_ISDIR(status.st_mode))
            return ARCHITECTURE_LIBRARIES;
    }
    return "/usr/lib64";
}

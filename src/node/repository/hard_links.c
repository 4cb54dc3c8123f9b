#include "src/node/repository/hard_links.h"

#include "base/memory.h"

TREE_GENERATE_BY_ARRAY(linked_file_tree, linked_file, link, key)

const struct linked_file *linked_files_find(struct linked_files *files, const struct stat *status)
{
    struct linked_file wanted = {.key = {status->st_dev, status->st_ino}};
    return RB_FIND(linked_file_tree, &files->tree, &wanted);
}

const struct linked_file *linked_files_add(struct linked_files *files, const struct stat *status,
                                           struct bytes note)
{
    struct linked_file *file = mem_alloc(1, sizeof(*file) + note.size_bytes);
    file->key[0] = status->st_dev;
    file->key[1] = status->st_ino;
    file->number = ++files->count;
    file->note_bytes = note.size_bytes;
    if (note.size_bytes > 0)
        memcpy(file->note, note.data, note.size_bytes);
    files->notes_bytes += note.size_bytes;
    (void)RB_INSERT(linked_file_tree, &files->tree, file);
    return file;
}

void linked_files_fini(struct linked_files *files)
{
    for (struct linked_file *file; (file = RB_ROOT(&files->tree)) != NULL; mem_free(file))
        RB_REMOVE(linked_file_tree, &files->tree, file);
}

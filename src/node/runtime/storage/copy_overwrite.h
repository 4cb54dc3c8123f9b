/* Clears the way for the files that a user has named in `shoal restart --overwrite`. What the
 * volume has at such a path is moved to the node's directory, where only the user deletes it. */
#ifndef SHOAL_RUNTIME_STORAGE_COPY_OVERWRITE_H
#define SHOAL_RUNTIME_STORAGE_COPY_OVERWRITE_H

#define COPY_ASIDE_BYTES_MAX 48

/* Gets an unused name for something that is moved to the node's directory. */
void copy_name_aside(int state_fd, char ret_name[static COPY_ASIDE_BYTES_MAX]);

/* Moves the file at `path`, or the entries of that directory, which other containers may have
 * mounted. `path` is "" for the volume's root, and may be missing. Returns -1 and sets errno. */
int copy_move_aside(int volume_fd, int state_fd, const char *path);

#endif

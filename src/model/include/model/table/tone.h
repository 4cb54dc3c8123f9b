/* Text styles, which the CLI renders as a color or weight. */
#ifndef SHOAL_MODEL_TABLE_TONE_H
#define SHOAL_MODEL_TABLE_TONE_H

enum tone {
    TONE_NONE = 0,
    TONE_BOLD,
    TONE_DIM,
    TONE_GOOD,
    TONE_WARN,
    TONE_BAD,
};

#endif

// HB_NO_DRAW leaves out the code that reads outlines, but the code for colour fonts still needs this API.
#undef HB_NO_DRAW
#include "hb-draw.cc"

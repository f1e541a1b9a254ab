"""Makes the fonts of the PDF reports from Arimo 1.33, as in Debian's fonts-croscore.

Usage: subset.py FOLDER, which has Arimo-Regular.ttf and Arimo-Bold.ttf. It needs fontTools.
Each NAME.glyphs has three big-endian 16-bit numbers for each character, in ascending order: its
code point, its glyph, and its width in thousandths of the size.
"""

import struct
import sys
from pathlib import Path

from fontTools import subset
from fontTools.ttLib import TTFont

# Latin, Greek, Cyrillic, punctuation and a few signs: what needs no shaping.
CHARACTERS = "20-7e,a0-52f,1e00-1eff,2010-2027,2030-203a,20ac,2116,2122,2190-2193,2264-2265"

for name in ("Arimo-Regular", "Arimo-Bold"):
    font = TTFont(Path(sys.argv[1], f"{name}.ttf"), recalcTimestamp=False)
    subsetter = subset.Subsetter(subset.Options(hinting=False, layout_features=[], name_IDs=["*"]))
    subsetter.populate(unicodes=subset.parse_unicodes(CHARACTERS))
    subsetter.subset(font)
    font.save(Path(__file__).with_name(f"{name}.ttf"))

    with Path(__file__).with_name(f"{name}.glyphs").open("wb") as table:
        for code, glyph in sorted(font.getBestCmap().items()):
            width = round(font["hmtx"][glyph][0] * 1000 / font["head"].unitsPerEm)
            table.write(struct.pack(">3H", code, font.getGlyphID(glyph), width))

#!/bin/sh
# The folders of src/ and of cli/ are layers, and so are the files of python/native. Test scripts
# read this file with ".".

# layers_of ROOT: from the lowest to the highest. Folders that are joined by "+" form one layer.
layers_of() {
    case $1 in
    src) echo base+windows url protocol machine factory tls net servers run api cxx ;;
    cli) echo base options system locks status doctor holder job main.c ;;
    python/native)
        echo objects block password bell state process pipe call keeper stand_in driver factory \
            handle module
        ;;
    esac
}

# against_layers ROOT: reads lines "FILE USED_FILE", with paths below the root. Prints each use of
# a higher layer, and each file that is in no layer.
against_layers() {
    awk -v layers="$(layers_of "$1")" '
        function height_of(path,    parts) {
            split(path, parts, "/")
            if (parts[1] in height) return height[parts[1]]
            print path " is in no layer"
        }
        BEGIN {
            for (i = split(layers, layer, " "); i > 0; i--)
                for (j = split(layer[i], folder, "+"); j > 0; j--) height[folder[j]] = i
        }
        height_of($1) < height_of($2) { print $1 " uses " $2 }
        END { if (NR == 0) print "no file uses another" }'
}

#!/bin/bash
# moving.sh GUIDE LAUNCHER_DIR WORK_DIR: see MovingTest.
set -Eeuo pipefail
trap 'echo "line $LINENO failed: $BASH_COMMAND" >&2' ERR
# The recipes' messages have names that are no UTF-8.
exec > >(cat -v) 2> >(cat -v >&2)
guide=$1 work=$3
old=$work/source archive=$work/mount mirror=$work/mirror
real_rsync=$(command -v rsync)
export PATH=$work/bin:$2:$PATH LC_ALL=C.UTF-8
mkdir "$work"/{bin,lists,outside} "$old" "$mirror"

follow() (    # HEADING [SED_COMMAND]
    cd "$work/lists"
    sed -n "/^### $1\$/,/^#/s/^    //p" "$guide" | sed "s, /old, $old,g; s,/archive,$archive,g; s,/srv/mirror,$mirror,g; ${2-}" >recipe
    [ -s recipe ] && bash -euo pipefail recipe
)
fails() { ! "$@"; }
stand_in() { printf '#!/bin/bash\n%s\n' "$2" >"$work/bin/$1"; chmod +x "$work/bin/$1"; }

# Everything that a copy has to keep, found without rsync and Cairn's commands.
describe() (
    cd "$1"
    find . -type d -printf '%p %M %U %G %T@\0' -o -printf '%p %M %U %G %T@ %s %n %l\0' | sort -z | tr '\0' '\n'
    find . -type f -print0 | sort -z | xargs -0 md5sum
    find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex
)
same() { describe "$1" >"$work/wanted"; describe "$2" | diff -a "$work/wanted" -; }
is_sparse() { [ "$(stat -c %b "$1")" -lt 1000 ]; }
change_unseen() { touch -r "$1" "$work/time"; printf %s "$2" 1<>"$1"; touch -r "$work/time" "$1"; }

names=(' two  words ' $'new\nline\n' $'return\r' 'back\slash' -rf '#hash' ';semicolon' '*' '[a]?' 'a -> b' "q'u\"o" '$(false)' '%s' ü $'latin\xe9')
cd "$old"
mkdir -p empty left right tree/deep/er becomes-{file,link} doomed/inner
for name in "${names[@]}"; do mkdir "tree/$name"; echo "$name" | tee "./$name" >"tree/$name/$name"; done
for file in left/l right/r tree/deep/er/{f,g} becomes-{file,link}/f becomes-dir doomed/inner/{f,saved} unseen linked saved setuid early; do
    echo "$file" >$file
done
head -c 3000001 /dev/urandom >large
truncate -s 16M sparse; echo end >>sparse
touch nothing "$work/outside/f"
ln linked linked-too; ln tree/deep/er/f tree/f
ln -s nowhere dangling; mkfifo fifo
chown 1234:5678 setuid; chmod 4755 setuid
setfacl -m u:1234:r large; setfacl -d -m g:5678:rx tree
setfattr -n user.colour -v 0x00ff large tree
setfattr -n user.rsync.%stat -v '104755 0,0 5:6' saved
mkdir dataset; mount --bind "$work/outside" dataset
trap 'umount "$old/dataset"' EXIT

cairn up --state "$work/state" --data-size 256M --meta-size 1G "$archive"
follow 'List the files' 's/-l 10000/-l 8/'
pid=$(grep -oP '"pid": *"?\K\d+' "$work/state/running.json")
# The node dies when the first rsync has reported success, with its files not yet durable.
stand_in rsync "$real_rsync \"\$@\" && kill -KILL $pid"
fails follow 'Copy in parallel'
rm "$work/bin/rsync" early
while grep -qsP '^Threads:\t(?!1$)' "/proc/$pid/status"; do sleep 0.1; done
cairn up "$archive"
follow 'Copy in parallel'
diff -r tree "$archive/old/tree"
echo late >late; rm nothing; touch void; change_unseen unseen 1
# Neither a missing mount nor an empty source may cost the copy a file.
umount "$old/dataset"
fails follow 'The last pass'
mount --bind "$work/outside" "$old/dataset"
mkdir "$work/unmounted"
fails follow 'The last pass' "s, $old/, $work/unmounted/,"
[ -e "$archive/old/dataset/f" ]
follow 'The last pass'
setfattr -n user.colour -v red large
fails follow 'The proof' >"$work/proof"
[ "$(grep ^differs "$work/proof" | xargs)" = 'differs large: xattr user.colour differs unseen: contents' ]
follow 'The last pass' 's/^rsync/& --checksum/'
follow 'The proof'
fails follow 'The proof' "s, $old, $archive/old/tree," >"$work/proof"
grep 'source is on the new volume' "$work/proof"
same "$old" "$archive/old"
is_sparse "$archive/old/sparse"

connected='[ "$1" = backup ] && shift && exec sh -c "$*"'
stand_in ssh "[ \"\$2\" != sync ] && $connected"
fails follow 'A copy on another file system'
stand_in ssh "$connected"
cd "$archive/old"
mv tree renamed; mv left swap; mv right left; mv swap right; rm -r doomed becomes-*; ln late late-too
echo file >becomes-file; mkdir -p becomes-dir/sub; ln -s "$work/outside" becomes-link
follow 'A copy on another file system'
same "$archive" "$mirror"
is_sparse "$mirror/old/sparse"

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
follow 'The last pass'
setfattr -n user.colour -v red large
fails follow 'The proof'
[ "$(grep -oE '[a-z]+$' "$work/lists/differences" | xargs)" = 'unseen unseen large' ]
follow 'The last pass' 's/^rsync/& --checksum/'
follow 'The proof'
same "$old" "$archive/old"
is_sparse "$archive/old/sparse"

connected='[ "$1" = backup ] && shift && exec sh -c "$*"'
stand_in ssh "$connected"
echo untouched >"$archive/untouched"
follow 'The first copy'
same "$archive" "$mirror"
untouched=$(stat -c '%i %z' "$mirror"/{untouched,old/late})

cd "$archive/old"
for name in "${names[@]}"; do mv "tree/$name" "../$name"; rm "./$name"; done
mv tree renamed; rm renamed/deep/er/g; mv renamed/deep renamed/deeper; mkdir tree; echo new >tree/new
mv left swap; mv right left; mv swap right
mv doomed/inner/saved rescued; rm -r doomed becomes-*
echo file >becomes-file; mkdir -p becomes-dir/sub; ln -s "$work/outside" becomes-link
change_unseen unseen 2; change_unseen linked 3; change_unseen sparse 4
echo again >saved.new; mv saved.new saved
ln -sfn elsewhere dangling; chown 42 fifo; chmod 750 .. empty
setfacl -b large; setfattr -x user.colour large; setfattr -n user.top -v 1 ..
# The connection breaks at the last step, so the next run meets a mirror that has the new names already.
stand_in ssh "[ \"\$2\" != sync ] && $connected"
fails follow 'Each update'
same "$archive" "$mirror"
stand_in ssh "$connected"
mv renamed meanwhile
follow 'Each update'
same "$archive/.snapshots/mirror-2" "$mirror"
follow 'Each update'
same "$archive" "$mirror"
is_sparse "$mirror/old/sparse"
[ -e "$work/outside/f" ]
[ "$(stat -c '%i %z' "$mirror"/{untouched,old/late})" = "$untouched" ]

ln late late-too
follow 'Each update'
cmp late "$mirror/old/late-too"
# A new mirror-1 would make a later update go back to mirror-4.
follow 'The first copy'
same "$archive" "$mirror"
[ "$(ls "$archive/.snapshots")" = mirror-4 ]

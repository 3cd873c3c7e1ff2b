# Part of tests/run: chooses the Rust toolchain and installs what the tests use.
# Only `install_packages` changes anything outside the checkout and the user's caches.

# The version whose rustfmt and clippy the code is held to.
RUST_VERSION=1.100.1
WEB=node/console/web
VENV=${MUCURA_VENV:-.venv}
PYTHON=$(realpath -m "$VENV")/bin/python

OTHER_STORES=${XDG_CACHE_HOME:-$HOME/.cache}/mucura/other-stores
# Debian's rclone is too old for the recipe that synchronises a folder. All other tests use Debian's.
RECENT_RCLONE=${XDG_CACHE_HOME:-$HOME/.cache}/mucura/rclone
# The current Nextcloud desktop client. tests/harness/sync_client.py looks for it here.
SYNC_CLIENT=${XDG_CACHE_HOME:-$HOME/.cache}/mucura/sync-client
# A minimal Debian, in which tests/cluster/test_production.py installs a site.
FRESH_DEBIAN=${XDG_CACHE_HOME:-$HOME/.cache}/mucura/debian
# The client's package does not depend on all the Qt modules that its windows use.
SYNC_CLIENT_PACKAGES=(nextcloud-desktop nextcloud-desktop-cmd qt6-qpa-plugins qt6-svg-plugins
    qml6-module-qtquick-effects qml6-module-qtquick-dialogs)

# Programs or files, each with the Debian package that has it.
DEFAULT_TIER_PROGRAMS=(cc:build-essential git:git openssl:openssl rclone:rclone curl:curl chromium:chromium
    chromium-headless-shell:chromium-headless-shell nextcloudcmd:nextcloud-desktop-cmd)
FULL_TIER_PROGRAMS=(
    # Clients.
    fusermount3:fuse3 s3fs:s3fs restic:restic davix-get:davix jq:jq aria2c:aria2 firefox-esr:firefox-esr
    litmus:litmus cadaver:cadaver /usr/sbin/mount.davfs:davfs2
    # The screen of the graphical sync client, and the tools that operate and read it.
    Xvfb:xvfb xdotool:xdotool import:imagemagick tesseract:tesseract-ocr
    # The tools of the grid.
    voms-proxy-fake:voms-clients grid-proxy-init:globus-proxy-utils xrootd:xrootd-server
    xrdcp:xrootd-client /usr/share/doc/xrootd-client-http-plugins:xrootd-client-http-plugins
    /usr/share/doc/xrootd-voms-plugins:xrootd-voms-plugins
    # An identity provider, and the modules that its package only recommends.
    /usr/share/lemonldap-ng/portal:liblemonldap-ng-portal-perl /usr/share/perl5/GD/SecurityImage.pm:libgd-securityimage-perl
    /usr/share/perl5/String/Random.pm:libstring-random-perl /usr/share/doc/libimage-magick-perl:libimage-magick-perl
    /usr/share/perl5/IO/String.pm:libio-string-perl
    gfal-copy:gfal2-util-scripts /usr/lib/python3/dist-packages/gfal2_util:python3-gfal2-util
    /etc/gfal2.d/http_plugin.conf:gfal2-plugin-http /usr/share/doc/gfal2-plugin-file:gfal2-plugin-file
    # What operators run beside a site, or run it with.
    prometheus:prometheus nginx:nginx haproxy:haproxy systemd-analyze:systemd dh:debhelper iptables:iptables
    podman:podman runc:runc /usr/lib/podman/netavark:netavark /usr/lib/podman/aardvark-dns:aardvark-dns
    /usr/lib/nginx/modules/ngx_stream_module.so:libnginx-mod-stream
    # Ceph as a back end and as the source of imports.
    radosgw:radosgw ceph-mon:ceph-mon ceph-osd:ceph-osd
    # Packages, and the build for ARM64.
    rpmbuild:rpm man:man-db zsh:zsh qemu-aarch64:qemu-user aarch64-linux-gnu-gcc:gcc-aarch64-linux-gnu
    /usr/aarch64-linux-gnu/lib/libc.so:libc6-dev-arm64-cross
    # The disks, networks and clocks of a testbed.
    mkfs.ext4:e2fsprogs xfs_io:xfsprogs ip:iproute2 nft:nftables nbdkit:nbdkit nbdfuse:libnbd-bin
    faketime:faketime strace:strace ssh:openssh-client /usr/sbin/sshd:openssh-server
)

# Selects the pinned Rust version if rustup has it, and never downloads one. Any other version runs the tests
# too, but its rustfmt and clippy may have other rules, so `lint` does not use them.
choose_rust() {
    if ! has_pinned_rust && [[ -z ${RUSTUP_TOOLCHAIN:-} ]] &&
        [[ $(rustup toolchain list 2>/dev/null) == *"$RUST_VERSION-"* ]]; then
        export RUSTUP_TOOLCHAIN=$RUST_VERSION
    fi
}

has_pinned_rust() {
    [[ $(rustc --version 2>/dev/null) == "rustc $RUST_VERSION "* ]]
}

has_pinned_clippy() {
    has_pinned_rust && clippy-driver --version &>/dev/null
}

has_recent_node() {
    node --eval 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' 2>/dev/null
}

# Names what a run without skipped tests needs, and Debian 12 cannot install.
require_toolchains() {
    local missing=()
    choose_rust
    has_pinned_clippy && cargo fmt --version &>/dev/null ||
        missing+=("Rust $RUST_VERSION with clippy and rustfmt (rustup toolchain install $RUST_VERSION)")
    has_recent_node || missing+=("Node.js 26 or later with npm (https://nodejs.org)")
    ((${#missing[@]})) || return 0
    printf 'missing: %s\n' "${missing[@]}" >&2
    return 2
}

# Installs the Debian packages that these suites use and this machine lacks.
install_packages() {
    local programs=("${DEFAULT_TIER_PROGRAMS[@]}") missing=() suite program
    for suite in "$@"; do
        [[ " ${DEFAULT_TIER[*]} " == *" $suite "* ]] ||
            programs=("${DEFAULT_TIER_PROGRAMS[@]}" "${FULL_TIER_PROGRAMS[@]}")
    done
    if ((${#programs[@]} > ${#DEFAULT_TIER_PROGRAMS[@]})); then
        install_other_stores
        install_sync_client
        install_fresh_debian
    fi
    for program in "${programs[@]}"; do
        command -v "${program%:*}" >/dev/null || [[ $program == /* && -e ${program%:*} ]] ||
            missing+=("${program#*:}")
    done
    can_make_venv || missing+=(python3-venv)
    ((${#missing[@]})) || return 0
    if ((EUID != 0)) || ! command -v apt-get >/dev/null; then
        echo "these Debian packages are missing, and only root on Debian can install them: ${missing[*]}" >&2
        exit 2
    fi
    echo "installing ${missing[*]}"
    apt-get update >/dev/null
    DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends "${missing[@]}" >/dev/null
}

has_both_sync_clients() {
    command -v nextcloudcmd >/dev/null && [[ -e $SYNC_CLIENT/installed ]]
}

# Installs MinIO, its client, Garage, actionlint and a recent rclone into the user's cache, where `install_full_tier` finds them.
install_other_stores() {
    command -v micromamba >/dev/null || return 0
    [[ -x $OTHER_STORES/bin/minio && -x $OTHER_STORES/bin/mc && -x $OTHER_STORES/bin/garage && -x $OTHER_STORES/bin/actionlint ]] ||
        micromamba create --yes --quiet --prefix "$OTHER_STORES" --override-channels --channel conda-forge \
            minio-server minio-client garage actionlint
    [[ -x $RECENT_RCLONE/bin/rclone ]] ||
        micromamba create --yes --quiet --prefix "$RECENT_RCLONE" --override-channels --channel conda-forge rclone
}

# Unpacks the Nextcloud client of Debian unstable and all its libraries into the user's cache. apt runs with its own
# sources and state, so the machine's packages do not change. Remove the folder to get a newer version.
install_sync_client() {
    [[ ! -e $SYNC_CLIENT/installed ]] || return 0
    local state=$SYNC_CLIENT/apt mirror package
    [[ -n $(debian_mirror) ]] || apt-get update >/dev/null
    mirror=$(debian_mirror)
    if [[ -z $mirror ]]; then
        echo "not installing the current Nextcloud client: the sources of apt name no Debian mirror"
        return
    fi
    echo "installing the Nextcloud client of Debian unstable into $SYNC_CLIENT"
    rm -rf "$SYNC_CLIENT"
    mkdir -p "$state"/{lists,archives}/partial
    touch "$state/status"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror unstable main" >"$state/sources.list"
    cat >"$state/apt.conf" <<END
Dir::State "$state";
Dir::State::status "$state/status";
Dir::Cache "$state";
Dir::Etc::SourceList "$state/sources.list";
Dir::Etc::SourceParts "/dev/null";
// This directive removes the hooks that would update the machine's own caches.
#clear APT::Update;
END
    apt-get --config-file "$state/apt.conf" update --error-on=any >/dev/null
    apt-get --config-file "$state/apt.conf" install --yes --download-only --no-install-recommends \
        "${SYNC_CLIENT_PACKAGES[@]}" >/dev/null
    for package in "$state"/archives/*.deb; do dpkg --extract "$package" "$SYNC_CLIENT"; done
    dpkg --field "$state"/archives/nextcloud-desktop_*.deb Version >"$SYNC_CLIENT/installed"
    rm -rf "$state"
}

# The tests have no network, so the packages that the playbook installs wait in a repository inside this system.
install_fresh_debian() {
    [[ ! -e $FRESH_DEBIAN/installed && -n $(debian_mirror) ]] || return 0
    local root=$FRESH_DEBIAN/root release
    release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    echo "installing a minimal Debian into $FRESH_DEBIAN"
    apt-get install --yes --no-install-recommends debootstrap dpkg-dev >/dev/null
    rm -rf --one-file-system "$FRESH_DEBIAN"
    mkdir -p "$root"
    unshare --mount debootstrap --variant=minbase --include=systemd,dbus,procps,python3-apt \
        "$release" "$root" "$(debian_mirror)" >/dev/null
    mkdir -p "$root/opt/packages/partial"
    apt-get install --yes --download-only --no-install-recommends --option Dir::Cache::pkgcache= \
        --option Dir::State::status="$root/var/lib/dpkg/status" --option Dir::Cache::archives="$root/opt/packages" \
        haproxy nftables ca-certificates fetch-crl igtf-policy-classic >/dev/null
    (cd "$root/opt/packages" && dpkg-scanpackages . >Packages)
    echo "deb [trusted=yes] file:/opt/packages ./" >"$root/etc/apt/sources.list"
    rm -rf "$root"/var/cache/apt/archives/*.deb "$root"/var/lib/apt/lists/*
    touch "$FRESH_DEBIAN/installed"
}

debian_mirror() {
    apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p
}

can_make_venv() {
    python3 -c 'import venv, ensurepip, tomllib' 2>/dev/null
}

# Installs the packages of a requirements file into the virtual environment, in their pinned versions.
install_python() {
    local requirements=${1:-tests/requirements.txt} wanted stamp
    wanted=$(cat "$requirements" tests/constraints.txt | sha256sum)
    stamp=$VENV/installed-${requirements##*/}
    [[ -x $PYTHON && $(cat "$stamp" 2>/dev/null) == "$wanted" ]] && return
    if ! can_make_venv; then
        echo "the tests need Python 3.11 or later with its venv module (Debian: python3-venv)"
        return 1
    fi
    echo "installing the Python packages of $requirements into $VENV"
    { [[ -x $PYTHON ]] || python3 -m venv "$VENV"; } &&
        "$PYTHON" -m pip install --quiet --disable-pip-version-check --no-compile \
            --requirement "$requirements" --constraint tests/constraints.txt &&
        echo "$wanted" >"$stamp"
}

# Installs the Rucio server into an environment of its own, because it needs other versions of boto3 and urllib3.
install_rucio() {
    local folder=${XDG_CACHE_HOME:-$HOME/.cache}/mucura/rucio version
    version=$(sed -n 's/^rucio-clients==//p' tests/constraints.txt)
    [[ $(cat "$folder/installed" 2>/dev/null) == "$version" ]] && return
    python3 -m venv --clear "$folder" &&
        "$folder/bin/python" -m pip install --quiet --disable-pip-version-check "rucio==$version" &&
        echo "$version" >"$folder/installed"
}

# Installs Nextcloud's Python library into an environment of its own, because it replaces urllib3.
install_nc_py_api() {
    local folder=${XDG_CACHE_HOME:-$HOME/.cache}/mucura/nc-py-api version=0.30.3
    [[ $(cat "$folder/installed" 2>/dev/null) == "$version" ]] && return
    python3 -m venv --clear "$folder" &&
        "$folder/bin/python" -m pip install --quiet --disable-pip-version-check "nc-py-api==$version" &&
        echo "$version" >"$folder/installed"
}

# Installs the programs of docs/users/analysis.md. tests/clients/test_analysis.py looks for them here.
install_analysis_tools() {
    local folder=${XDG_CACHE_HOME:-$HOME/.cache}/mucura/analysis wanted
    wanted=$(sha256sum <tests/clients/analysis.txt)
    [[ $(cat "$folder/installed" 2>/dev/null) == "$wanted" ]] && return
    python3 -m venv --clear "$folder" &&
        "$folder/bin/python" -m pip install --quiet --disable-pip-version-check --no-compile \
            --requirement tests/clients/analysis.txt &&
        echo "$wanted" >"$folder/installed"
}

# Installs the AWS SDK for JavaScript into the user's cache. Without npm, its tests are skipped.
install_js() {
    install_npm tests/clients/js "${MUCURA_JS:-${XDG_CACHE_HOME:-$HOME/.cache}/mucura/js-sdk}" MUCURA_JS_MODULES
}

# Installs the type checker, the linter and axe-core of the web console beside its sources.
install_web_tools() {
    local stamp=$WEB/node_modules/installed wanted
    command -v npm >/dev/null || return 0
    wanted=$(sha256sum <"$WEB/package-lock.json")
    [[ $(cat "$stamp" 2>/dev/null) == "$wanted" ]] && return
    (cd "$WEB" && npm ci --silent --include=dev) && echo "$wanted" >"$stamp"
}

# Installs the OpenID Connect provider in the same way.
install_provider() {
    has_recent_node || return 0
    install_npm tests/accounts/provider "${XDG_CACHE_HOME:-$HOME/.cache}/mucura/provider" MUCURA_PROVIDER_MODULES
}

# Installs what the package.json in the directory $1 names into $2, and exports the variable $3 with the modules.
install_npm() {
    local folder=$2 wanted
    command -v npm >/dev/null || return 0
    wanted=$(sha256sum "$1/package.json" | cut -c1-64)
    export "$3=$folder/node_modules"
    [[ $(cat "$folder/installed" 2>/dev/null) == "$wanted" ]] && return
    mkdir -p "$folder" && cp "$1/package.json" "$folder" &&
        npm install --prefix "$folder" --silent --no-audit --no-fund --no-package-lock --ignore-scripts &&
        echo "$wanted" >"$folder/installed"
}

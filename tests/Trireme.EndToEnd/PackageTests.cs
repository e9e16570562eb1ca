using System.Text.Json;
using Trireme.EndToEnd.Pages;
using Trireme.TestKit;

namespace Trireme.EndToEnd;

/// <summary>What <c>eng/release</c> makes, once for all tests, and the tarball unpacked.</summary>
public sealed class ReleaseFixture : IAsyncLifetime
{
    // Each test class gets its own fixture, and they share the release.
    private static readonly TempDirectory s_folder = new();
    private static readonly Lock s_lock = new();
    private static Task? s_made;

    internal static Dictionary<string, string> Date { get; } = new() { ["SOURCE_DATE_EPOCH"] = "1767312000" };

    /// <summary>The NativeAOT binary that is packaged.</summary>
    internal static string Binary { get; } = Repository.GivenBinary ?? Path.Combine(Repository.Root, "artifacts", "native", "trireme");

    /// <summary>The version in the names of the files.</summary>
    internal string Version => Path.GetFileName(this["trireme_*_*.deb"]).Split('_')[1];

    internal TempDirectory Folder { get; } = s_folder;

    /// <summary>The one file of the release with such a name.</summary>
    internal string this[string pattern] => Assert.Single(Directory.GetFiles(Folder["release"], pattern));

    public ValueTask InitializeAsync()
    {
        lock (s_lock)
        {
            return new(s_made ??= MakeAsync());
        }
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    private async Task MakeAsync()
    {
        AppDomain.CurrentDomain.ProcessExit += (_, _) => s_folder.Dispose();
        string[] program = Repository.GivenBinary is null ? [] : ["--program", Path.GetDirectoryName(Binary)!];
        await Shell.RunAsync("bash", ["-c", "eng/release --fast --with-dependencies \"$@\" \"$0\"", Folder["release"], .. program], Date, timeout: TimeSpan.FromMinutes(15));
        await PageCommand.Of("docs/get-started/install.md", "tar").With("/usr/local", Directory.CreateDirectory(Folder["local"]).FullName).TypeAsync(Folder["release"]);
    }
}

/// <summary>What people install holds a program that runs, is the same whoever makes it, and does not leave a machine of a cluster without its program.</summary>
[Collection<OwnLabs>]
public sealed class PackageTests(ReleaseFixture release) : IClassFixture<ReleaseFixture>, IDisposable
{
    // Each prints what its shell makes of the line in $1. zsh completes in a terminal only; there the line is then printed, not run.
    private static readonly Dictionary<string, string[]> s_tabKeys = new()
    {
        ["bash"] = ["-c", """
            . share/bash-completion/completions/trireme
            COMP_LINE=$1 COMP_POINT=${#1} word=${1##*[ =]}
            _trireme trireme "$word"
            echo "${1%"$word"}${COMPREPLY[*]}"
            """, "bash"],
        ["fish"] = ["--no-config", "-c", """
            source share/fish/vendor_completions.d/trireme.fish
            echo (string replace -r '\S*$' '' -- $argv[1])(complete -C $argv[1] | cut -f1)
            """],
        ["zsh"] = ["-fc", """
            zmodload zsh/zpty
            zpty terminal zsh -fi
            zpty -w terminal 'fpath+=($PWD/share/zsh/site-functions); autoload compinit; compinit -Du; trireme() { [[ $1 = __* ]] && command trireme "$@" || echo "<""<trireme $*>"">" }'
            zpty -w terminal 'PS1=ready$((1 + 1))'
            zpty -r terminal shown '*ready2*'
            zpty -w terminal "$1"$'\t'
            zpty -r terminal shown '*<<*>>*'
            echo ${${shown##*<<}%%>>*}
            """, "zsh"],
    };

    private readonly TempDirectory _scratch = new();

    [Fact]
    public async Task Another_machine_with_another_checkout_makes_the_same_bytes_of_the_same_program()
    {
        await ScriptAsync("""
            (cd "$1" && sha256sum --check --quiet SHA256SUMS)
            mkdir "$0/checkout" "$0/tmp"
            umask 077
            cp -r --parents eng docs examples/monitoring ./*.md "$0/checkout/"
            cp -r "$2" "$0/program"
            cp -r artifacts/trireme-engines "$0/"
            cd "$0"
            openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out key
            TZ=Asia/Tokyo TMPDIR=$0/tmp unshare --uts sh -c 'hostname elsewhere && checkout/eng/release --fast --sign-key key --program program again'
            openssl dgst -sha256 -verify <(openssl pkey -in key -pubout) -signature again/SHA256SUMS.sig again/SHA256SUMS
            """, release.Folder["release"], Path.GetDirectoryName(ReleaseFixture.Binary)!);

        var sums = await File.ReadAllLinesAsync(release["SHA256SUMS"], TestContext.Current.CancellationToken);
        sums = [.. sums.Where(line => !line.Contains(" dependencies/", StringComparison.Ordinal))];
        Assert.Equal(5, sums.Length);
        Assert.Equal(sums, await File.ReadAllLinesAsync(_scratch["again/SHA256SUMS"], TestContext.Current.CancellationToken));
    }

    [Fact]
    public async Task The_package_brings_the_program_and_refuses_to_go_while_the_machine_is_in_a_cluster()
    {
        var dpkg = await InstallAsync();
        Assert.Equal(await Shell.RunAsync(ReleaseFixture.Binary, ["--version"]), await Shell.RunAsync(_scratch["usr/bin/trireme"], ["--version"]));
        Assert.Contains("ExecStart=\"/usr/lib/trireme/trireme\" \"supervisor\"", await ScriptAsync("cat \"$0/usr/lib/systemd/system/trireme.service\""), StringComparison.Ordinal);
        await AssertEnginesAsync(_scratch["usr"]);

        await ScriptAsync("install -D /dev/null \"$0/var/lib/trireme/config.yaml\"");
        Assert.Contains("trireme reset", (await Shell.TryAsync("dpkg", [.. dpkg, "--remove", "trireme"])).Errors, StringComparison.Ordinal);
        Assert.True(File.Exists(_scratch["usr/lib/trireme/trireme"]));

        File.Delete(_scratch["var/lib/trireme/config.yaml"]);
        await Shell.RunAsync("dpkg", [.. dpkg, "--remove", "trireme"]);
        Assert.False(File.Exists(_scratch["usr/lib/trireme/trireme"]));
    }

    [Fact]
    public async Task The_package_asks_for_what_a_server_needs_and_keeps_needrestart_from_its_services()
    {
        var dpkg = await InstallAsync();

        var status = await Shell.RunAsync("dpkg", [.. dpkg, "--status", "trireme"]);
        Assert.All(["keepalived", "ca-certificates", "tzdata"], package => Assert.Matches($"(?m)^Recommends: .*, {package}(,|$)", status));
        Assert.Matches(@"(?m)^Depends: libc6 [^,]*, libssl3 [^,]*$", status);
        Assert.Contains("Conffiles:\n /etc/needrestart/conf.d/trireme.conf ", status, StringComparison.Ordinal);

        // As needrestart reads it.
        Assert.Equal("trireme.service=0 trireme-srv-a.service=0 ", await Shell.RunAsync("perl", ["-e", """
            do shift or $@ and die $@;
            for $unit (@ARGV) { print "$unit=$nrconf{override_rc}{$_} " for grep { $unit =~ $_ } keys %{$nrconf{override_rc}} }
            """, _scratch["etc/needrestart/conf.d/trireme.conf"], "trireme.service", "trireme-srv-a.service", "ssh.service"]));
    }

    [Theory]
    [InlineData("var/lib/trireme/snapshots/last", false)]
    [InlineData("var/lib/trireme/config.yaml", true)]
    [InlineData("etc/systemd/system/trireme-srv-a.service", true)]
    [InlineData("var/lib/trireme-labs/a/server-1/data/config.yaml", true)]
    public async Task A_purge_removes_the_engines_unless_a_machine_is_set_up_and_nothing_else(string file, bool enginesStay)
    {
        var dpkg = await InstallAsync();
        await ScriptAsync("install -D /dev/null \"$0/var/lib/trireme-engines/sets/a/bin/etcd\"");
        await Shell.RunAsync("dpkg", [.. dpkg, "--remove", "trireme"]);
        await ScriptAsync("install -D /dev/null \"$0/$1\"", file);
        Assert.True(Directory.Exists(_scratch["var/lib/trireme-engines"]));

        await Shell.RunAsync("dpkg", [.. dpkg, "--purge", "trireme"]);

        Assert.Equal((enginesStay, true), (Directory.Exists(_scratch["var/lib/trireme-engines"]), File.Exists(_scratch[file])));
    }

    [Theory]
    [InlineData("trireme_*_*.deb", "dpkg --root \"$0\" --log /dev/null --force-depends,bad-path,script-chrootless --install")]
    [InlineData("*.rpm", "rpm --root \"$0\" --nodeps --noplugins --install")]
    public async Task A_package_refuses_a_CPU_that_cannot_run_it(string package, string install)
    {
        // dpkg's scripts see the real /proc, and rpm's the one in its chroot.
        var script = $"""
            mkdir -p "$0/var/lib/dpkg" "$0/proc"
            cp --parents /bin/sh /bin/grep $(ldd /bin/grep | grep -o '/[^ ]*') "$0"
            echo 'flags : fpu sse sse2 pni cx16 hypervisor' > "$0/proc/cpuinfo"
            mount --bind "$0/proc/cpuinfo" /proc/cpuinfo
            {install} "$1"
            """;

        var result = await Shell.TryAsync("unshare", ["--mount", "sh", "-ec", script, _scratch.Path, release[package]]);

        Assert.Contains("this CPU lacks ssse3, and Trireme needs x86-64-v2", result.Errors, StringComparison.Ordinal);
        Assert.False(File.Exists(_scratch["usr/lib/trireme/trireme"]));
    }

    [Fact]
    public async Task The_rpm_installs_and_refuses_removal_while_the_machine_is_in_a_cluster()
    {
        // rpm runs the package's scripts in a chroot, where they need a shell.
        await ScriptAsync("cp --parents /bin/sh $(ldd /bin/sh | grep -o '/[^ ]*') \"$0\"");
        string[] rpm = ["--root", _scratch.Path, "--nodeps", "--noplugins"];
        await Shell.RunAsync("rpm", [.. rpm, "--install", release["*.rpm"]]);
        Assert.Equal(await Shell.RunAsync(ReleaseFixture.Binary, ["--version"]), await Shell.RunAsync(_scratch["usr/bin/trireme"], ["--version"]));
        await AssertEnginesAsync(_scratch["usr"]);

        await ScriptAsync("install -D /dev/null \"$0/var/lib/trireme/config.yaml\"");
        Assert.Contains("trireme reset", (await Shell.TryAsync("rpm", [.. rpm, "--erase", "trireme"])).Errors, StringComparison.Ordinal);
        Assert.True(File.Exists(_scratch["usr/lib/trireme/trireme"]));

        File.Delete(_scratch["var/lib/trireme/config.yaml"]);
        await Shell.RunAsync("rpm", [.. rpm, "--erase", "trireme"]);
        Assert.False(Directory.Exists(_scratch["usr/lib/trireme-engines"]));
    }

    [Fact]
    public async Task The_packages_and_the_binary_have_one_version_with_a_build_number()
    {
        var versions = await ScriptAsync("""
            dpkg-deb --field "$1" Version
            rpm --query --package --dbpath "$0" --queryformat '%{VERSION}\n' "$2"
            "$3" version -o json | jq -r .version
            """, release["trireme_*_*.deb"], release["*.rpm"], ReleaseFixture.Binary);
        var checkout = Version.Parse(await ScriptAsync("eng/version"));

        Assert.Equal(Enumerable.Repeat(release.Version, 3), versions.Trim().Split('\n'));

        // With --fast the binary may be of an earlier commit with the same sources. A shallow clone has no number.
        Assert.Equal(checkout.Build > 0, Version.Parse(release.Version).Build > 0);
    }

    [Fact]
    public Task The_tarball_has_the_engines() => AssertEnginesAsync(release.Folder["local"]);

    [Fact]
    public void The_installed_documents_lead_to_each_other()
    {
        var root = release.Folder["local/share/doc/trireme"];
        var linked = Directory.EnumerateFiles(root, "*.md", SearchOption.AllDirectories)
            .SelectMany(page => File.ReadAllText(page).Split("](")[1..].Select(link => Path.GetRelativePath(root, Path.Combine(Path.GetDirectoryName(page)!, link.Split(')', '#')[0]))))
            .Where(file => file.StartsWith("docs/", StringComparison.Ordinal) || file == "README.md")
            .Where(file => !file.Contains(':', StringComparison.Ordinal)).ToList();

        Assert.Contains("docs/README.md", linked);
        Assert.All(linked, file => Assert.True(Path.Exists(Path.Combine(root, file)), file));
    }

    [Fact]
    public async Task The_image_holds_all_that_a_server_needs()
    {
        await ScriptAsync("tar -C \"$0\" -xf \"$1\"", release["*.oci.tar"]);
        using var manifest = JsonDocument.Parse(await File.ReadAllTextAsync(_scratch["manifest.json"], TestContext.Current.CancellationToken));

        // The server ends with the first process of its namespace.
        await ScriptAsync("""
            mkdir "$0/root"
            tar -C "$0/root" -xf "$0/$1"
            test -s "$0/root/usr/share/doc/libc6/copyright"
            touch "$0/root/dev/urandom"
            unshare --pid --fork --mount-proc="$0/root/proc" bash -c '
              mount --bind /dev/urandom "$0/dev/urandom"
              grep -m1 ^Ready <(chroot "$0" /usr/local/bin/trireme server --data-dir /data --secure-port 0)' "$0/root"
            """, Assert.Single(Assert.Single(manifest.RootElement.EnumerateArray()).GetProperty("Layers").EnumerateArray()).GetString()!);
    }

    [Fact]
    public async Task Podman_loads_the_image_checks_a_manifest_and_runs_a_server()
    {
        var image = release["*.oci.tar"];
        File.CreateSymbolicLink(_scratch[Path.GetFileName(image)], image);
        await File.WriteAllTextAsync(_scratch["deploy.yaml"], LonelyShop.Manifest, TestContext.Current.CancellationToken);
        var script = $"""
            cd "$0"
            {PageCommand.Of("docs/get-started/install.md", "podman load").Text}
            {PageCommand.Of("docs/get-started/install.md", "podman run --rm").With("VERSION", release.Version).Text} || [ $? = 5 ]
            {PageCommand.Of("docs/get-started/install.md", "mkdir").Text}
            {PageCommand.Of("docs/get-started/install.md", "podman run -d").With("VERSION", release.Version).Text}
            until {PageCommand.Of("docs/get-started/install.md", "kubectl").Text} | grep kube-system; do sleep 0.5; done
            """;

        var said = await Shell.RunAsync(
            Path.Combine(Repository.Root, "tests", "Trireme.EndToEnd", "Pages", "with-podman"), ["bash", "-ec", script, _scratch.Path], timeout: TimeSpan.FromMinutes(10));

        Assert.Contains("single-replica", said, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_bill_of_materials_names_the_runtime_too()
    {
        var bill = await File.ReadAllTextAsync(release["*.cdx.json"], TestContext.Current.CancellationToken);

        Assert.All(["Microsoft.NETCore.App.Runtime.", "Microsoft.AspNetCore.App.Runtime.", "SQLite@"], name => Assert.Contains("pkg:nuget/" + name, bill, StringComparison.Ordinal));
        Assert.All(["etcd-server", "containerd", "containernetworking-plugins"], name => Assert.Contains($"pkg:deb/debian/{name}@", bill, StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_man_pages_are_set_without_a_warning() =>
        Assert.Equal("", await ScriptAsync("zcat \"$1\"/trireme*.1.gz | groff -man -Tutf8 -ww -z 2>&1", release.Folder["local/share/man/man1"]));

    [Theory]
    [InlineData("bash")]
    [InlineData("fish")]
    [InlineData("zsh")]
    public async Task A_shell_completes_commands_flags_and_values(string shell)
    {
        foreach (var (typed, rest) in new[] { ("trireme lab powerof", "f"), ("trireme join --server https://a:1 --zo", "ne"), ("trireme version --output=cy", "clonedx") })
        {
            Assert.Equal(typed + rest, await CompleteAsync(shell, s_tabKeys[shell], typed));
        }
    }

    [Theory]
    [InlineData("bash")]
    [InlineData("fish")]
    public async Task A_shell_completes_without_an_installation(string shell)
    {
        var load = shell == "bash" ? PageCommand.Of("docs/get-started/install.md", "source <(") : PageCommand.Of("docs/get-started/install.md", "trireme completion fish");

        // In the place of the script's first line, which reads the installed file.
        var words = s_tabKeys[shell].Select(word => word.Split('\n', 2) is [_, var rest] ? $"{load.Text}\n{rest}" : word);
        Assert.Equal("trireme lab poweroff", await CompleteAsync(shell, words, "trireme lab powerof"));
    }

    public void Dispose() => _scratch.Dispose();

    private async Task AssertEnginesAsync(string prefix) => Assert.StartsWith("etcd Version", await ScriptAsync("""
        diff -r artifacts/trireme-engines "$1/lib/trireme-engines"
        "$1/lib/trireme-engines/bin/etcd" --version
        """, prefix), StringComparison.Ordinal);

    /// <summary>Installs the package with the test's own folder as the root.</summary>
    /// <returns>The flags by which dpkg works there.</returns>
    private async Task<string[]> InstallAsync()
    {
        string[] dpkg = ["--root", _scratch.Path, "--log", "/dev/null", "--force-depends,bad-path,script-chrootless,unsafe-io"];
        Directory.CreateDirectory(_scratch["var/lib/dpkg"]);
        await Shell.RunAsync("dpkg", [.. dpkg, "--install", release["trireme_*_*.deb"]]);
        return dpkg;
    }

    private async Task<string> CompleteAsync(string shell, IEnumerable<string> words, string typed) =>
        (await ScriptAsync("cd \"$1\"; shift; HOME=$0 TERM=vt100 PATH=$PWD/bin:$PATH \"$@\"", [release.Folder["local"], shell, .. words, typed])).Trim();

    /// <summary>Runs lines of bash in the checkout, with the test's own folder as <c>$0</c>.</summary>
    private Task<string> ScriptAsync(string script, params string[] arguments) =>
        Shell.RunAsync("bash", ["-eo", "pipefail", "-c", script, _scratch.Path, .. arguments], ReleaseFixture.Date, timeout: TimeSpan.FromMinutes(15));
}

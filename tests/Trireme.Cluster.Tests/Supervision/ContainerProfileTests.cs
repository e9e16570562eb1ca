using Trireme.Cluster.Preflight;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Supervision;

/// <summary>A directory stands in for the kernel and a script for the parser, so nothing is loaded on this machine.</summary>
public sealed class ContainerProfileTests : IAsyncLifetime
{
    private const string Profiles = "sys/kernel/security/apparmor/profiles";

    private readonly TempDirectory _root = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private ContainerProfile Profile => new(_root.Path);

    public async ValueTask InitializeAsync()
    {
        Write("proc/sys/kernel/apparmor_restrict_unprivileged_unconfined", "1");
        Write("proc/self/attr/apparmor/current", "unconfined");
        Write("sys/module/apparmor/parameters/enabled", "Y");
        Write(Profiles, "runc (unconfined)");
        await InstallParserAsync(
            $"""
            [ "$1" = --add ] || exit 0
            cat >> loaded
            printf '%s (enforce)\n' {ContainerProfile.Name} {ContainerProfile.Name}//trireme >> {Profiles}
            """
        );
    }

    public ValueTask DisposeAsync()
    {
        _root.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task It_is_loaded_once_and_names_the_stacked_label_as_a_peer()
    {
        Assert.Null(await AppArmorCheck.RunAsync(Profile, Token));
        Assert.False(File.Exists(_root["loaded"]));

        Assert.Equal(new(ProfileState.Loaded), await Profile.LoadAsync(Token));
        Assert.Equal(new(ProfileState.Loaded), await Profile.LoadAsync(Token));

        var rules = File.ReadLines(_root["loaded"]).Where(line => line.Contains("//&", StringComparison.Ordinal));
        Assert.Equal(["signal", "ptrace"], rules.Select(rule => rule.Trim().Split(' ')[0]));
        Assert.Null(await AppArmorCheck.RunAsync(Profile, Token));
    }

    [Theory]
    [InlineData("proc/sys/kernel/apparmor_restrict_unprivileged_unconfined", "0")]
    [InlineData("proc/self/attr/apparmor/current", "service (enforce)")]
    [InlineData("sys/module/apparmor/parameters/enabled", "N")]
    public async Task A_host_that_stacks_no_labels_keeps_containerds_profile(string file, string content)
    {
        Write(file, content);

        Assert.Equal(new(ProfileState.NotNeeded), await Profile.LoadAsync(Token));
        Assert.False(File.Exists(_root["loaded"]));
        Assert.Null(await AppArmorCheck.RunAsync(Profile, Token));
    }

    [Fact]
    public async Task Another_profile_of_that_name_stays_and_is_a_warning()
    {
        Write(Profiles, $"{ContainerProfile.Name} (enforce)");

        Assert.Equal(new(ProfileState.Foreign), await Profile.LoadAsync(Token));
        Assert.False(File.Exists(_root["loaded"]));
        Assert.True(await AppArmorCheck.RunAsync(Profile, Token) is { Check: "apparmor", IsError: false });
    }

    [Fact]
    public async Task A_parser_that_refuses_it_is_quoted()
    {
        await InstallParserAsync("echo 'no such abi' >&2; exit 1");

        Assert.Equal(new(ProfileState.Failed, "no such abi"), await Profile.LoadAsync(Token));
        Assert.Contains(
            "no such abi",
            (await AppArmorCheck.RunAsync(Profile, Token))?.Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_load_counts_only_if_the_kernel_lists_the_profile()
    {
        await InstallParserAsync("exit 0");

        Assert.Equal(ProfileState.Failed, (await Profile.LoadAsync(Token)).State);
    }

    private void Write(string file, string content)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_root[file])!);
        File.WriteAllText(_root[file], content + "\n");
    }

    // A file that this process has open for writing cannot run while another test's child still holds that handle.
    private async Task InstallParserAsync(string commands)
    {
        Write("parser.sh", $"#!/bin/sh\ncd '{_root.Path}'\n{commands}");
        string[] arguments = ["-D", _root["parser.sh"], _root["sbin/apparmor_parser"]];
        Assert.Null((await new ChildProcess("install", arguments, Eventually.Limit).RunAsync(Token)).Error);
    }
}

using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>Names that a CA does not accept as they are.</summary>
public sealed class AcmeNameTests : AcmeScenario
{
    // Pebble takes a common name of any length. Let's Encrypt does not, and lego 4.9 makes it of the first name.
    private const string StrictLego = """
        #!/bin/sh
        for flag; do
          case $flag in --domains=*) name=${flag#*=}; break ;; esac
        done
        [ ${#name} -le 64 ] || { echo 'CN was longer than 64 bytes' >&2; exit 1; }
        exec lego "$@"

        """;

    [Fact]
    public async Task A_first_certificate_leaves_out_the_names_that_fail_and_reports_them()
    {
        await StartAsync();
        await Pebble.MisdirectAsync("typo.test");

        await ApplyHostsAsync("shop", "shop.local", "shop.test", "typo.test");

        await HasNamesAsync("shop", "shop.test");
        await ReportsAsync("shop", "CertificateFailing", "shop.local");
    }

    [Fact]
    public async Task A_name_that_has_moved_away_does_not_let_the_others_expire()
    {
        await StartAsync();
        await Pebble.MisdirectAsync("gone.test");
        SeedCertificate("shop", "gone.test shop.test", isOurs: true, age: 88);

        await ApplyHostsAsync("shop", "gone.test", "shop.test");

        await HasNamesAsync("shop", "shop.test");
    }

    [Fact]
    public async Task A_name_that_is_too_long_for_a_common_name_gets_its_certificate()
    {
        using var folder = new TempDirectory();
        await File.WriteAllTextAsync(folder["lego"], StrictLego, Rig.Token);
        File.SetUnixFileMode(folder["lego"], UnixFileMode.UserRead | UnixFileMode.UserExecute);
        await PrepareAsync();
        var secure = await ServeAsync(Pebble.Account with { Program = folder["lego"] });
        var host = $"{new string('a', 60)}.preview.test";

        await ApplyAsync("long", host);

        await ServesAsync(secure, host);
        Assert.Equal(host, NamesIn("long"));
    }
}

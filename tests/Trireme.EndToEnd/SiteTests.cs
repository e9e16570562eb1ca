using Microsoft.Playwright;
using Trireme.Cluster.Engines;
using Trireme.TestKit;
using static Microsoft.Playwright.Assertions;

namespace Trireme.EndToEnd;

/// <summary>The documents make a site without a broken link, which needs nothing but its own files.</summary>
/// <remarks>It needs no lab, and runs in the shorter of the two lanes.</remarks>
[Collection<OwnLabs>]
public class SiteTests
{
    private const string Origin = "http://site.test";

    [Fact]
    public async Task The_site_is_built_searched_and_read_in_the_dark_without_a_network()
    {
        // Nice, since the tests beside it wait for leases.
        var site = (await Shell.RunAsync("nice", ["-n", "19", "eng/site", "--no-tags"], timeout: TimeSpan.FromMinutes(15))).Trim().Split('\n')[^1];

        using var playwright = await Playwright.CreateAsync();
        await using var browser = await playwright.Chromium.LaunchAsync(new() { ExecutablePath = EngineChoice.FindOnPath("chromium") });
        var page = await browser.NewPageAsync(new() { ColorScheme = ColorScheme.Light });
        var errors = new List<string>();
        page.PageError += (_, error) => errors.Add(error);
        await page.RouteAsync("**/*", route =>
        {
            var url = new Uri(route.Request.Url);
            var file = site + url.LocalPath + (url.LocalPath.EndsWith('/') ? "index.html" : "");
            if (url.GetLeftPart(UriPartial.Authority) == Origin && File.Exists(file))
            {
                return route.FulfillAsync(new() { Path = file });
            }

            errors.Add($"{url} is no file of the site");
            return route.AbortAsync();
        });

        SetDefaultExpectTimeout(120_000);
        page.SetDefaultTimeout(120_000);
        await page.GotoAsync(Origin, new() { WaitUntil = WaitUntilState.NetworkIdle });
        await Expect(page.Locator("main")).ToContainTextAsync("Trireme is a highly available Kubernetes");
        await page.GetByRole(AriaRole.Switch).First.ClickAsync();
        await Expect(page.Locator("html.dark")).ToHaveCountAsync(1);
        await page.GetByRole(AriaRole.Button, new() { Name = "Search" }).ClickAsync();
        await page.GetByRole(AriaRole.Searchbox).FillAsync("fencing");
        await page.Locator(".VPLocalSearchBox a.result[href$='fencing.html#fencing']").ClickAsync();
        await Expect(page.Locator("main")).ToContainTextAsync("fenceProgram");

        // An address of an earlier release leads to the same heading.
        await page.GotoAsync($"{Origin}/docs/fencing.html#fencing", new() { WaitUntil = WaitUntilState.Commit });
        await Expect(page).ToHaveURLAsync($"{Origin}/docs/guides/fencing.html#fencing");
        Assert.Empty(errors);
    }

    [Fact]
    public async Task A_tag_gets_a_site_of_its_own_pages_and_the_versions_lead_to_each_other()
    {
        // Three pages are built in seconds; the generator that has been fetched is shared, by a mount since it does not work through a link.
        using var checkout = new TempDirectory();
        await Shell.RunAsync("nice", ["-n", "19", "unshare", "--mount", "bash", "-ec", """
            mkdir -p artifacts/tools "$0"/{artifacts/tools,docs}
            mount --bind artifacts/tools "$0/artifacts/tools"
            cp -r eng "$0/"
            cd "$0"
            printf '# Contents\n\n## All\n\n- [Oars](oars.md)\n' > docs/README.md
            echo '# Trireme' > README.md
            echo '# Two banks' > docs/oars.md
            export GIT_CONFIG_GLOBAL=/dev/null
            git init -q
            git add README.md docs
            git -c user.name=Nobody -c user.email=nobody@example.org commit -qm First
            git tag v0.1.0
            echo '# Three banks' > docs/oars.md
            eng/site
            """, checkout.Path], timeout: TimeSpan.FromMinutes(15));

        var present = await File.ReadAllTextAsync(checkout["artifacts/site/docs/oars.html"], TestContext.Current.CancellationToken);
        var tagged = await File.ReadAllTextAsync(checkout["artifacts/site/v0.1.0/docs/oars.html"], TestContext.Current.CancellationToken);
        Assert.All(["Three banks", "href=\"/v0.1.0/\""], text => Assert.Contains(text, present, StringComparison.Ordinal));
        Assert.All(["Two banks", "href=\"/v0.1.0/../\"", "src=\"/v0.1.0/assets/"], text => Assert.Contains(text, tagged, StringComparison.Ordinal));
    }
}

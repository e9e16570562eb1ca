using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>Distributions package only lego 4. A script stands in for version 5, and leaves the order to that.</summary>
public sealed class LegoFiveTests : AcmeScenario
{
    // What lego 5.3 does differently: flags follow the command, errors go to standard output, the key lies beside
    // account.json, and a key that it has not made is only looked up.
    private const string StandIn = """
        #!/bin/sh
        fail() { printf 'time=2030-01-02T03:04:05.000Z level=ERROR msg=Error error="%s"\n' "$1"; exit 1; }
        case "$1 $2" in
          '--help ') echo '--log.format string'; exit ;;
          'run --help') echo '--accept-tos, -a'; exit ;;
          'accounts register') command=register; shift 2 ;;
          'run '*) command=run; shift ;;
          *) fail "flag provided but not defined: $1" ;;
        esac
        for flag; do
          shift
          case $command$flag in
            *--path=*) path=${flag#*=} ;;
            *--email=*) email=${flag#*=} ;;
            *--server=*) host=$(echo "$flag" | cut -d/ -f3 | tr : _) ;;
            register--dns* | *--dns.disable-cp) fail "flag provided but not defined: $flag" ;;
            *--dns.propagation.*) continue ;;
            *--domains=bad.test) fail 'obtain certificate:\n\t[bad.test: the CA said \"no\"]' ;;
          esac
          set -- "$@" "$flag"
        done
        account=$path/accounts/$host/$email
        mkdir -p "$account/keys"
        if [ $command = register ]; then
          openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$account/$email.key"
          openssl pkey -in "$account/$email.key" -pubout >> "$0.accounts"
          exit
        fi
        rm "$account/account.json" || fail 'the key was replaced'
        openssl pkey -in "$account/$email.key" -pubout | cmp -s - "$0.accounts" ||
          fail 'registration: resolve account by key: 400 :: urn:ietf:params:acme:error:accountDoesNotExist'
        mv "$account/$email.key" "$account/keys"
        exec lego "$@" run

        """;

    [Fact]
    public async Task Version_five_opens_one_account_orders_with_it_and_explains_a_failure()
    {
        using var folder = new TempDirectory();
        await File.WriteAllTextAsync(folder["lego"], StandIn, Rig.Token);
        File.SetUnixFileMode(folder["lego"], UnixFileMode.UserRead | UnixFileMode.UserExecute);
        await PrepareAsync();
        var secure = await ServeAsync(Pebble.Account with { Program = folder["lego"] });

        await ApplyAsync("one", "one.test");
        await ApplyHostsAsync("two", "bad.test", "two.test");

        await ServesAsync(secure, "one.test");
        await ServesAsync(secure, "two.test");
        await ReportsAsync("two", "CertificateFailing", "two: obtain certificate: [bad.test: the CA said \"no\"]");
        var accounts = await File.ReadAllLinesAsync(folder["lego.accounts"], Rig.Token);
        Assert.Single(accounts, line => line == "-----BEGIN PUBLIC KEY-----");

        // Other servers may still have version 4, which reads no other form.
        var key = Rig.Api.Peek<Secret>(Own, AcmeSecrets.Account)!.Data![AcmeSecrets.AccountKey];
        Assert.StartsWith("-----BEGIN EC PRIVATE KEY", Encoding.ASCII.GetString(key), StringComparison.Ordinal);
    }
}

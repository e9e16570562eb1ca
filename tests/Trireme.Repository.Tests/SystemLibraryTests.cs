namespace Trireme.Repository.Tests;

/// <summary>Each check of tests/system/lib.sh accepts a good case and rejects planted violations.</summary>
public sealed class SystemLibraryTests : IDisposable
{
    private const string Setup = """
        source tests/system/lib.sh
        wait_limit=0 wait_interval=0
        answer() { echo "$2"; return "$1"; }
        third_try() { ((++tries == 3)); }
        step_known() { true; }
        adapt() { echo "${1/real/lab}"; }
        tries=0 tutorial=page
        printf '%s\n' '```sh' 'place=real' 'echo $place' '```' '```sh' 'ls absent' true '```' > page
        printf '%s\n' 1 2 > two; printf '%s\n' 1 2 3 > three; printf '%s\n' 1 22 > other; : > empty
        printf '%s\n' '1 1 ok a' '2 2 failed b' '3 3 failed b' '6 4 ok b' '7 5 failed c' > requests
        """;

    private readonly SystemTestSandbox _sandbox = new();

    [Theory]
    [InlineData("prints 'a|b' echo a")]
    [InlineData("prints '^1$' seq 30000")]
    [InlineData("lacks secret echo public")]
    [InlineData("refused --flag answer 1 'use --flag'")]
    [InlineData("mentions a answer 5 a; mentions a echo a")]
    [InlineData("outputs '@(a|b)?' echo ab; outputs '' true")]
    [InlineData("satisfies '., . == 1' echo 1")]
    [InlineData("none_lost two three")]
    [InlineData("stayed_available requests b 2 5")]
    [InlineData("printf '%s keys a %s\\n' 1 1 2 100 3 115 > s; stays_level s")]
    [InlineData("printf '%s memory a %s\\n' 4 50 5 50 6 50 7 54 8 900 9 52 > s; stays_level s")]
    [InlineData("within 100 third_try; await true")]
    [InlineData("check true; report_checks")]
    [InlineData("prints '^lab$' follow 1")]
    [InlineData("require bash; require_steps known; lab=new require_new_lab")]
    public async Task A_good_case_passes_without_firing_an_error_trap(string check)
    {
        var output = await _sandbox.OutputOfAsync($"set -Eeu; trap 'echo trapped >&2' ERR\n{Setup}\n{check}");

        Assert.DoesNotContain("trapped", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("prints a echo b", "with 'a'")]
    [InlineData("prints a answer 1 a", "exit code 1")]
    [InlineData("prints '' echo a", "with ''")]
    [InlineData("prints . true", "with '.'")]
    [InlineData("lacks secret echo a secret", "without 'secret'")]
    [InlineData("lacks secret sh -c 'echo secret >&2'", "without 'secret'")]
    [InlineData("lacks '^1$' seq 30000", "without '^1$'")]
    [InlineData("lacks secret cat absent", "exit code 1")]
    [InlineData("piped() { false | cat; }; lacks secret piped", "exit code 1")]
    [InlineData("lacks '(' echo a", "without '('")]
    [InlineData("lacks secret", "no command")]
    [InlineData("refused denied echo denied", "exit code 0")]
    [InlineData("refused denied answer 1 unreachable", "with 'denied'")]
    [InlineData("refused denied answer 124 denied", "exit code 124")]
    [InlineData("refused absent ./absent", "exit code 127")]
    [InlineData("mentions a answer 5 b", "with 'a'")]
    [InlineData("mentions a answer 137 a", "exit code 137")]
    [InlineData("outputs 60 echo 160", "expected '60'")]
    [InlineData("outputs '' false", "exit code 1")]
    [InlineData("outputs ''", "expected ''")]
    [InlineData("satisfies '. == 1' echo 2", "expected '. == 1'")]
    [InlineData("satisfies '. == 1' answer 1 1", "exit code 1")]
    [InlineData("satisfies '. != 1' true", "expected '. != 1'")]
    [InlineData("satisfies '.[] == 1' echo []", "expected '.[] == 1'")]
    [InlineData("none_lost two other", "lost: 2")]
    [InlineData("none_lost two empty", "lost: 1")]
    [InlineData("none_lost empty empty", "no write")]
    [InlineData("none_lost two absent", "absent")]
    [InlineData("stayed_available requests b 1 5", "2 failed")]
    [InlineData("stayed_available requests b 2 4", "gap 5")]
    [InlineData("stayed_available requests c 2 5", "1 requests, 1 failed")]
    [InlineData("stayed_available requests d 2 5", "0 requests")]
    [InlineData("printf '%s keys a %s\\n' 2 100 3 116 > s; stays_level s", "keys a, from 100 to 116")]
    [InlineData("printf '%s memory a %s\\n' 2 50 3 76 > s; stays_level s", "memory a, from 50 to 76")]
    [InlineData("printf '%s memory a %s\\n' 2 50 3 56 > s; stays_level s", "all memory together")]
    [InlineData("printf '%s files %s %s\\n' 2 a 100 3 a 80 3 b 20 > s; stays_level s", "files b, from 0 to 20")]
    [InlineData("stays_level empty", "fewer than three")]
    [InlineData("eventually cat absent", "within 0 s")]
    [InlineData("can_still_succeed() { false; }; within 100 third_try", "within 100 s")]
    [InlineData("await false; true", "gave up")]
    [InlineData("check false; check true; report_checks", "1 of 2")]
    [InlineData("nested() { check false; true; }; check nested; report_checks", "1 of 2")]
    [InlineData("check_that 'no command'; report_checks", "1 of 1")]
    [InlineData("follow 2", "absent")]
    [InlineData("follow 3; true", "no block 3")]
    [InlineData("report_checks", "0 of 0")]
    [InlineData("require bash absent-program; true", "needs absent-program")]
    [InlineData("require_steps known typo; true", "unknown step 'typo'")]
    [InlineData("require_steps; true", "unknown step ''")]
    [InlineData("mkdir -p labs/used; lab=used require_new_lab; true", "already exists")]
    public async Task A_planted_violation_fails_and_is_explained(string check, string explanation)
    {
        var output = await _sandbox.OutputOfAsync($"{Setup}\n({check}) || exit 42", expectedExitCode: 42);

        Assert.Contains(explanation, output, StringComparison.Ordinal);
    }

    public void Dispose() => _sandbox.Dispose();
}

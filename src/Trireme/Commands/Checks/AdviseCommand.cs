using System.CommandLine;
using System.Globalization;
using Spectre.Console;
using Trireme.Api.Documents;
using Trireme.Audit.Advising;
using Trireme.Chaos.Reporting;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Checks;

/// <summary><c>trireme advise</c>: whether high availability is worth its price.</summary>
internal static class AdviseCommand
{
    private static readonly Question s_machines = new("--machines", "How many machines will run pods?", "3", "a whole number of at least 1", Count);
    private static readonly Question s_zones = new("--zones", "How many zones with independent power and network are available?", "1", "a whole number of at least 1", Count);
    private static readonly Question s_controlPlane = new("--control-plane-outage", "How long may the control plane be down while pods keep running?", "24h", "a duration such as 30m", Hours);
    private static readonly Question s_workloads = new("--workload-outage", "How long may your workloads be down?", "4h", "a duration such as 30m", Hours);
    private static readonly Question s_hourCost = new("--hour-cost", "What does an hour of workload downtime cost, in euros or dollars?", "100", "a number such as 2000", Number);
    private static readonly Question s_onCall = new(
        "--on-call", "When is someone on call: always, office-hours or rarely?", "office-hours", "always, office-hours or rarely",
        text => text switch { "always" => 0.5, "office-hours" => Assumption.ResponseHours.Default, "rarely" => 72, _ => null });

    private static readonly Question[] s_questions = [s_machines, s_zones, s_controlPlane, s_workloads, s_hourCost, s_onCall];
    private static readonly Option<string[]> s_set = new("--set") { Description = "Override one of the printed assumptions; may be repeated", HelpName = "NAME=NUMBER" };
    private static readonly Option<string?> s_measured = new("--measured") { Description = "Take the failover time from a report of 'trireme chaos run -o json'", HelpName = "FILE" };
    private static readonly Option<string> s_output = ScriptOutput.Flag();

    public static Command Create()
    {
        var command = new Command("advise", "Compare the downtime and cost of cluster topologies; interactive without flags");
        Array.ForEach<Option>([.. s_questions.Select(q => q.Flag), s_set, s_measured, s_output], command.Options.Add);
        return command.Runs(RunAsync);
    }

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var given = await GivenAsync(parsed, cancellationToken);
        var isDialogue = !Console.IsInputRedirected && s_questions.All(q => parsed.GetResult(q.Flag) is null or { Implicit: true });
        var answers = new Dictionary<Question, string>();
        foreach (var question in s_questions)
        {
            answers[question] = isDialogue ? await AskAsync(question, cancellationToken) : parsed.GetRequiredValue(question.Flag);
        }

        given.TryAdd(Assumption.ResponseHours, (Value(s_onCall), answers[s_onCall]));
        var advice = Advice.For(
            new Situation((int)Value(s_machines), (int)Value(s_zones), TimeSpan.FromHours(Value(s_controlPlane)), TimeSpan.FromHours(Value(s_workloads)), Value(s_hourCost)) { Given = given });
        if (parsed.GetRequiredValue(s_output) is not "table" and var format)
        {
            ScriptOutput.Write(advice.ToJson(), format);
        }
        else
        {
            Write(advice, string.Join(' ', answers.Select(a => $"{a.Key.Name} {a.Value}")));
        }

        return ExitCode.Done;

        double Value(Question question) => question.Read(answers[question]) ?? throw new UsageException($"{question.Name} must be {question.Form}, not '{answers[question]}'");
    }

    private static async Task<Dictionary<Assumption, (double, string)>> GivenAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var given = new Dictionary<Assumption, (double, string)>();
        if (parsed.GetValue(s_measured) is { } file)
        {
            var source = InputFile.NameOf(file);
            if (MeasuredFailover.Read(await InputFile.ReadAsync(file, cancellationToken), source) is { } seconds)
            {
                given[Assumption.FailoverSeconds] = seconds <= Assumption.FailoverSeconds.Most
                    ? (seconds, "measured")
                    : throw new UsageException($"{source}: writes stopped for {seconds:0} s, which is an outage rather than a failover. Fix the cause and measure again");
            }
            else
            {
                Console.Error.WriteLine(
                    $"Warning: --measured is ignored: {TerminalText.Escape(source)} has no failover after the loss of a server. "
                    + $"Run 'trireme chaos run' on a highly available cluster with one of: {string.Join(", ", MeasuredFailover.Faults)}");
            }
        }

        foreach (var setting in (parsed.GetValue(s_set) ?? []).Select(s => s.Split('=', 2)))
        {
            var assumption = Assumption.All.FirstOrDefault(a => a.Name == setting[0])
                ?? throw new UsageException($"--set: unknown assumption '{setting[0]}'. Valid names: {string.Join(", ", Assumption.All.Select(a => a.Name))}");
            given[assumption] = (Number(setting[^1]) ?? throw new UsageException($"--set {assumption.Name} must be a number of at least 0"), "yours");
        }

        return given.FirstOrDefault(g => g.Value.Item1 < 0 || g.Value.Item1 > g.Key.Most).Key is { } wild ? throw new UsageException($"{wild.Name} must be between 0 and {wild.Most}") : given;
    }

    private static async Task<string> AskAsync(Question question, CancellationToken cancellationToken)
    {
        while (true)
        {
            Console.Error.Write($"{question.Text} [{question.Default}] ");
            var answer = (await Task.Run(Console.ReadLine, cancellationToken).WaitAsync(cancellationToken))?.Trim() is { Length: > 0 } typed ? typed : question.Default;
            if (question.Read(answer) is not null)
            {
                return answer;
            }

            Console.Error.WriteLine($"Enter {question.Form}.");
        }
    }

    // The answer comes last, where the eye is.
    private static void Write(Advice advice, string flags)
    {
        var assumptions = Tables.Create("ASSUMPTION (--set)", "VALUE", "SOURCE", "DESCRIPTION");
        assumptions.Columns[^1].NoWrap = false;
        advice.Assumptions.ToList().ForEach(a => assumptions.AddRow(a.Name, $"{a.Value:0.###}", a.Source, a.Meaning));
        AnsiConsole.Write(assumptions);
        var choices = Tables.Create("TOPOLOGY", "CONTROL PLANE\nDOWNTIME", "LONG\nOUTAGES", "WORKLOAD\nDOWNTIME", "LONG\nOUTAGES", "EXTRA\nCOST", "DOWNTIME\nCOST");
        choices.Columns.ToList().ForEach(c => c.NoWrap = false);
        var tolerance = advice.Assumptions.Single(a => a.Name == Assumption.Tolerance.Name).Value;
        foreach (var c in advice.Choices)
        {
            choices.AddRow(
                c.Shape == advice.Recommended ? $"[bold green]→ {c.Shape.Name}[/]" : c.Shape.Name, Away(c.ControlPlane), LongOutages(c.ControlPlane),
                Away(c.Workloads), LongOutages(c.Workloads), $"{c.ExtraCost:N0}", $"{c.OutageCost:N0}");
        }

        AnsiConsole.MarkupLine($"[dim]For {Tables.Plain(flags)}\nFigures are per year. A long outage is one that exceeds your limit.[/]");
        AnsiConsole.Write(choices);
        AnsiConsole.MarkupLine($"[bold]{advice.Verdict[0]}[/]\n{string.Join('\n', advice.Verdict.Skip(1))}");

        string LongOutages(Downtime time) => $"[{(time.LongOutages <= tolerance ? "green" : "red")}]{Advice.FormatRate(time.LongOutages)}[/]";

        static string Away(Downtime time) => $"{FormatHours(time.Hours)} [dim]({Math.Floor(time.Availability * 1e5) / 1e3:0.000}%)[/]";
    }

    private static string FormatHours(double hours) => hours switch
    {
        < 1.0 / 60 => $"{hours * 3600:0} s",
        < 1 => $"{hours * 60:0} min",
        _ => $"{hours:0.0} h",
    };

    private static double? Number(string text) => double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number) && number is >= 0 and <= 1e12 ? number : null;

    private static double? Count(string text) => int.TryParse(text, CultureInfo.InvariantCulture, out var count) && count > 0 ? count : null;

    private static double? Hours(string text) =>
        text is [.. { Length: < 5 } days, 'd'] ? Count(days) * 24 : GoDuration.TryParse(text, out var time) && time.TotalHours is >= 0 and < 1e6 ? time.TotalHours : null;

    /// <summary>Asked, or answered by its flag. <c>Read</c> gives null for an answer that has not its <c>Form</c>.</summary>
    private sealed record Question(string Name, string Text, string Default, string Form, Func<string, double?> Read)
    {
        public Option<string> Flag { get; } = new(Name) { Description = Text, DefaultValueFactory = _ => Default };
    }
}

using System.Globalization;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Chaos.Faults;
using Trireme.Primitives;
using static Trireme.Api.Documents.FileFields;

namespace Trireme.Chaos.Planning;

/// <summary>A plan as YAML or JSON; docs/guides/chaos.md has the fields. What is written reads back the same.</summary>
public static class PlanFile
{
    /// <summary>How an aim or a spread is spelt.</summary>
    public static string Word<T>(T value)
        where T : struct, Enum => JsonNamingPolicy.KebabCaseLower.ConvertName(value.ToString());

    /// <summary>The document of a plan.</summary>
    public static ApiObject Write(Plan plan)
    {
        var file = new ApiObject { { "seed", plan.Seed } };
        file.SetOrRemove("every", plan.Every > TimeSpan.Zero ? Seconds(plan.Every) : null);
        file.SetOrRemove("for", plan.For is { } length ? Seconds(length) : null);
        file.Set("faults", new ApiArray(plan.Steps.Select(Write)));
        return file;
    }

    /// <param name="path">The file.</param>
    /// <param name="named">Finds a fault, or throws.</param>
    /// <param name="seed">In place of the file's.</param>
    /// <exception cref="ConfigurationException">It is no plan; the message names the field.</exception>
    internal static Plan Read(string path, Func<string, Fault> named, int? seed) => ReadDocument(InputFile.Read(path), InputFile.NameOf(path), root =>
    {
        var file = Fields(root, "a plan", "seed", "every", "for", "faults");
        var number = seed ?? Number(file, "seed") ?? 0;
        var dice = new Random(number);
        return new Plan(
            path == "-" ? "stdin" : Path.GetFileName(path), number, file["faults"] is not null ? Steps(file, "faults", named, dice) : throw new FormatException("faults: Required value"),
            Duration(file, "every") ?? TimeSpan.Zero, Duration(file, "for"));
    });

    private static ApiNode Write(Step step)
    {
        var entry = new ApiObject { { "fault", step.Fault.Name } };
        entry["machines"] = step.Machines.Count > 0 ? ApiArray.OfStrings(step.Machines) : null;
        entry.SetOrRemove("aim", step.Machines.Count > 0 ? null : Word(step.Aim));
        entry.SetOrRemove("spread", step.Machines.Count > 0 ? null : Word(step.Spread));
        entry.SetOrRemove("hold", step.Fault.Lasts ? Seconds(step.Hold) : null);
        entry.Set("seed", step.Seed);
        entry["meanwhile"] = step.Meanwhile.Count > 0 ? new ApiArray(step.Meanwhile.Select(Write)) : null;
        return entry;
    }

    private static string Seconds(TimeSpan span) => string.Create(CultureInfo.InvariantCulture, $"{span.TotalSeconds:0.###}s");

    private static List<Step> Steps(ApiObject parent, string field, Func<string, Fault> named, Random dice) => [.. List(parent, field).Select(item =>
    {
        var entry = item.AsString() is { } name ? new ApiObject { { "fault", name } } : Fields(item, $"an entry of {field}", "fault", "aim", "spread", "machines", "hold", "seed", "meanwhile");
        var fault = named(entry.GetString("fault") ?? throw ErrorAt(entry, "fault", "fault: Required value"));
        var step = new Step(fault, Number(entry, "seed") ?? dice.Next());
        step = step with
        {
            Aim = Choice<Aim>(entry, "aim") ?? step.Aim,
            Spread = Choice<Spread>(entry, "spread") ?? Spread.One,
            Machines = [.. List(entry, "machines").Select(m => m.AsString() ?? throw ErrorAt(entry, "machines", $"machines: Invalid value: {m}: must be a name")).Distinct()],
            Hold = Duration(entry, "hold") ?? step.Hold,
            Meanwhile = Steps(entry, "meanwhile", named, dice),
        };
        var mistake = step switch
        {
            { Machines.Count: > 0 } when entry.ContainsKey("aim") || entry.ContainsKey("spread") => "cannot combine machines with aim or spread",
            { Machines.Count: > 1, Fault.Widest: Spread.One } => "can target only one machine",
            _ when step.Spread > fault.Widest => $"supports no spread wider than {Word(fault.Widest)}",
            _ when fault.IsBoundToAim && step.Aim != fault.Aim => $"supports only the aim {Word(fault.Aim)}",
            _ when !fault.Lasts && (entry.ContainsKey("hold") || step.Meanwhile.Count > 0) => "is instantaneous: remove hold and meanwhile",
            _ when step.Hold > fault.LongestHold => $"cannot be held longer than {Seconds(fault.LongestHold.Value)}",
            _ when fault.Machines is { } only && step.Machines.Except(only).Any() => $"can only target {string.Join(", ", only)} from here",

            // Faults of one kind are taken back together.
            _ when !fault.IsWork && step.Meanwhile.FirstOrDefault(other => other.Fault.Lasts) is { } lasting => $"allows only instantaneous faults in meanwhile, not {lasting.Fault.Name}",
            _ => null,
        };
        return mistake is null ? step : throw ErrorAt(entry, "fault", $"{fault.Name} {mistake}");
    })];

    private static T? Choice<T>(ApiObject parent, string field)
        where T : struct, Enum => parent[field] is not { } value ? null
        : Enum.GetValues<T>().Where(v => Word(v) == value.AsString()).Cast<T?>().FirstOrDefault()
            ?? throw ErrorAt(parent, field, $"{field}: Unsupported value: {value}: supported values: {string.Join(", ", Enum.GetValues<T>().Select(Word))}");
}
